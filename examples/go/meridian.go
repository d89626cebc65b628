// A Meridian client that needs only the standard library. docs/guide/python-and-go.md explains it.

package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	jitter "math/rand"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

type Object = map[string]any
type Headers = map[string]string

type Result struct {
	Value                                json.RawMessage
	Context, ETag, ContentType, Encoding string
	ExpiresAt                            *string
	Siblings, Results                    []Result
}

type Problem struct {
	Status               int
	Code, Detail, Reason string
}

func (p Problem) Error() string { return p.Code + ": " + p.Detail }

type Meridian struct {
	Nodes                     []string
	Namespace, Token, Session string
	Strong                    bool
	node                      int
}

var httpClient = http.Client{Timeout: 35 * time.Second}

func checkName(name string) error {
	if name == "" || name == "." || name == ".." { // In a URL, these would name a parent path.
		return Problem{Status: 400, Code: "INVALID_KEY", Detail: fmt.Sprintf("%q is not a valid name", name)}
	}
	return nil
}

func (m *Meridian) Key(method, key string, body Object, headers Headers) (Result, error) {
	if err := checkName(key); err != nil {
		return Result{}, err
	}
	path := "/kv/-?key=" + url.QueryEscape(key)
	if !m.Strong {
		path += "&consistency=session"
	}
	return m.Request(method, path, body, headers)
}

func Update[T any](m *Meridian, key string, change func(T) T, merge func([]T) T) (none T, _ error) {
	for start := time.Now(); ; time.Sleep(time.Duration(jitter.Intn(200)) * time.Millisecond) {
		read, err := m.Key("GET", key, nil, nil)
		if err != nil {
			return none, err
		}
		siblings := []Result{read}
		if read.Siblings != nil && merge != nil {
			siblings = read.Siblings
		} else if read.Siblings != nil {
			return none, Problem{Status: 409, Code: "UNRESOLVED_CONFLICT", Detail: "The key has siblings. Pass merge."}
		}
		values := make([]T, len(siblings))
		for i, sibling := range siblings {
			if err := json.Unmarshal(sibling.Value, &values[i]); sibling.Value != nil && err != nil {
				return none, err
			}
			if end := sibling.ExpiresAt; end == nil || read.ExpiresAt != nil && *end > *read.ExpiresAt {
				read.ExpiresAt = end
			}
		}
		if len(values) > 1 {
			values[0] = merge(values)
		}
		value := change(values[0])
		body := Object{"value": value}
		if read.Value != nil {
			body["expiresAt"] = read.ExpiresAt
		}
		for name, text := range map[string]string{"contentType": read.ContentType, "encoding": read.Encoding} {
			if text != "" {
				body[name] = text
			}
		}
		_, err = m.Key("PUT", key, body, Headers{"Meridian-Context": read.Context, "Meridian-Overlap": "refuse"})
		p, _ := err.(Problem)
		if p.Code != "CONDITION_FAILED" && p.Reason != "expired" || time.Since(start) > 30*time.Second {
			return value, err
		}
	}
}

// Request takes a path that is relative to the namespace.
func (m *Meridian) Request(method, path string, body Object, headers Headers) (result Result, err error) {
	if err = checkName(m.Namespace); err != nil {
		return result, err
	}
	isWrite, inDoubt := method != "GET", false
	// Lower case, because net/http silently resends a request that has "Idempotency-Key".
	head := http.Header{"content-type": {"application/json"}}
	if m.Session != "" {
		head["meridian-session"] = []string{m.Session}
	}
	if m.Token != "" {
		head["authorization"] = []string{"Bearer " + m.Token}
	}
	if id := make([]byte, 16); m.Strong && isWrite {
		if _, err = rand.Read(id); err != nil {
			return result, err
		}
		head["idempotency-key"] = []string{fmt.Sprintf("%x", id)}
	}
	for name, value := range headers {
		head[strings.ToLower(name)] = []string{value}
	}
	if method == "PUT" || method == "DELETE" { // Proxies resend these, but not a POST.
		route, query, _ := strings.Cut(path, "?")
		method, path = "POST", strings.TrimSuffix(route+"?method="+method+"&"+query, "&")
	}
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return result, err
		}
	}
	for attempt := 0; attempt < 6 && (m.Strong || !inDoubt); attempt++ {
		time.Sleep(time.Duration(attempt) * time.Second / 4)
		result, err = m.send(method, "/namespaces/"+url.PathEscape(m.Namespace)+path, text, head)
		p, _ := err.(Problem)
		if err == nil || !isWrite && p.Code == "KEY_NOT_FOUND" {
			return result, nil
		}
		if p.Status == 500 || p.Status == 504 {
			inDoubt = isWrite
		} else if p.Status != 408 && p.Status != 429 && p.Status != 503 {
			break
		}
		m.node++
	}
	if inDoubt {
		err = Problem{Status: 504, Code: "OUTCOME_UNKNOWN", Detail: err.Error()}
	}
	return result, err
}

func (m *Meridian) send(method, path string, text []byte, head http.Header) (result Result, _ error) {
	request, err := http.NewRequest(method, m.Nodes[m.node%len(m.Nodes)]+path, bytes.NewReader(text))
	if err != nil {
		return result, err
	}
	request.Header = head
	response, err := httpClient.Do(request)
	if err == nil {
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
	}
	if failed := new(net.OpError); errors.As(err, &failed) && failed.Op == "dial" { // Nothing was sent.
		return result, Problem{Status: 503, Code: "UNREACHABLE", Detail: err.Error()}
	} else if err != nil {
		return result, Problem{Status: 504, Code: "UNREACHABLE", Detail: err.Error()}
	}
	if session := response.Header.Get("Meridian-Session"); session != "" {
		m.Session = session
	}
	result.Context, result.ETag = response.Header.Get("Meridian-Context"), response.Header.Get("ETag")
	if status := response.StatusCode; status >= 300 {
		p := Problem{Status: status, Code: fmt.Sprint("HTTP_", status), Detail: response.Status}
		isProblem := strings.HasPrefix(response.Header.Get("Content-Type"), "application/problem+json")
		if (!isProblem || json.Unmarshal(text, &p) != nil) && status >= 500 { // From a proxy.
			p.Status = 504
		}
		return result, p
	}
	if len(text) > 0 {
		err = json.Unmarshal(text, &result)
	}
	return result, err
}
