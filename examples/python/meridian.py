"""A Meridian client that needs only the standard library. docs/guide/python-and-go.md explains it."""

import http.client, json, random, time, uuid
from urllib.parse import quote, urlsplit

class Problem(Exception):
    def __init__(self, code, detail="", reason=None, **_):
        super().__init__(f"{code}: {detail}")
        self.code, self.reason = code, reason

def escape(name):
    if name in ("", ".", ".."):  # In a URL, these would name a parent path.
        raise Problem("INVALID_KEY", f"{name!r} is not a valid name")
    return quote(name, safe="")

class Meridian:
    def __init__(self, nodes, namespace="default", strong=False, token=None, session=None):
        self.nodes, self.base = list(nodes), "/namespaces/" + escape(namespace)
        self.strong, self.token, self.session = strong, token, session

    def key(self, method, key, body=None, headers={}):
        level = "" if self.strong else "&consistency=session"
        return self.request(method, f"/kv/-?key={escape(key)}{level}", body, headers)

    def update(self, key, change, merge=None):
        deadline = time.monotonic() + 30
        while True:
            read = self.key("GET", key)
            siblings = read.get("siblings")
            if siblings and merge:
                read["value"] = merge([sibling["value"] for sibling in siblings])
                ends = [sibling["expiresAt"] for sibling in siblings]
                read["expiresAt"] = None if None in ends else max(ends)
            elif siblings:
                raise Problem("UNRESOLVED_CONFLICT", "The key has siblings. Pass merge.")
            body = {name: read[name] for name in ("expiresAt", "contentType", "encoding") if name in read}
            body["value"] = change(read.get("value"))
            try:
                self.key("PUT", key, body, {"Meridian-Context": read["context"], "Meridian-Overlap": "refuse"})
                return body["value"]
            except Problem as problem:
                outdated = problem.code == "CONDITION_FAILED" or problem.reason == "expired"
                if not outdated or time.monotonic() > deadline:
                    raise
            time.sleep(random.uniform(0, 0.2))

    def request(self, method, path, body=None, headers={}):
        """The path is relative to the namespace."""
        is_write, in_doubt = method != "GET", False
        own = {"Content-Type": "application/json", "Meridian-Session": self.session,
               "Authorization": self.token and f"Bearer {self.token}",
               "Idempotency-Key": self.strong and is_write and str(uuid.uuid4())}
        headers = {**{name: value for name, value in own.items() if value},
                   **{name.title(): value for name, value in headers.items()}}
        if method in ("PUT", "DELETE"):  # Proxies resend these, but not a POST.
            method, path = "POST", f"{path}{'&' if '?' in path else '?'}method={method}"
        text = None if body is None else json.dumps(body)
        for attempt in range(6):
            time.sleep(attempt / 4)
            status, result = self._send(method, self.base + path, text, headers)
            if status < 300 or not is_write and result["code"] == "KEY_NOT_FOUND":
                return result
            if status not in (408, 429, 500, 503, 504):
                break
            self.nodes.append(self.nodes.pop(0))
            in_doubt |= is_write and status in (500, 504)
            if in_doubt and not self.strong:
                break
        raise Problem("OUTCOME_UNKNOWN", result["detail"]) if in_doubt else Problem(**result)

    def _send(self, method, path, text, headers):
        url = urlsplit(self.nodes[0])
        kind = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
        connection, status = kind(url.netloc, timeout=35), 503  # Nothing was sent.
        try:
            connection.connect()
            status = 504  # The request may arrive.
            connection.request(method, path, text, headers)
            response = connection.getresponse()
            data, head = response.read(), response.headers
            if response.status >= 300 and head.get_content_type() != "application/problem+json":  # From a proxy.
                status = 504 if response.status >= 500 else response.status
                return status, {"code": f"HTTP_{response.status}", "detail": response.reason}
            self.session = head.get("Meridian-Session", self.session)
            result = json.loads(data or "{}")
            return response.status, {"context": head.get("Meridian-Context", ""), **result, "etag": head["ETag"]}
        except (OSError, http.client.HTTPException, json.JSONDecodeError) as error:
            return status, {"code": "UNREACHABLE", "detail": str(error)}
        finally:
            connection.close()
