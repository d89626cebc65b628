// Built with the guide's helper. Makes the call that the argument describes, and prints its value or error code.
package main

import (
	"encoding/json"
	"os"
	"time"
)

var call struct {
	Meridian
	Method, Key      string
	Body             Object
	Headers          Headers
	Merge            bool
	Clients, PauseMs int
}

func addOne(count int) int {
	if count > 0 {
		time.Sleep(time.Duration(call.PauseMs) * time.Millisecond)
	}
	return count + 1
}

func run(client Meridian) (any, error) {
	if call.Method != "update" {
		result, err := client.Key(call.Method, call.Key, call.Body, call.Headers)
		return result.Value, err
	}
	if call.Merge {
		return Update(&client, call.Key, addOne, func(counts []int) int { return counts[0] + counts[1] })
	}
	return Update(&client, call.Key, addOne, nil)
}

func main() {
	if err := json.Unmarshal([]byte(os.Args[1]), &call); err != nil {
		panic(err)
	}
	results, done := make([]any, call.Clients), make(chan any)
	for range results {
		go func() {
			value, err := run(call.Meridian)
			if err != nil {
				value = err.(Problem).Code
			}
			done <- value
		}()
	}
	for i := range results {
		results[i] = <-done
	}
	json.NewEncoder(os.Stdout).Encode(results)
}
