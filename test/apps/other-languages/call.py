# Uses the helper in examples/python. Makes the call that the argument describes, and prints its value or error code.
import json, sys, time
from concurrent.futures import ThreadPoolExecutor

from meridian import Meridian, Problem

call = json.loads(sys.argv[1])

def add_one(count):
    time.sleep(call.get("pauseMs", 0) / 1000 if count else 0)
    return (count or 0) + 1

def run(_):
    try:
        client = Meridian(call["nodes"], call["namespace"], call["strong"], call.get("token"))
        if call["method"] == "update":
            return client.update(call["key"], add_one, sum if call.get("merge") else None)
        return client.key(call["method"], call["key"], call.get("body"), call.get("headers", {})).get("value")
    except Problem as problem:
        return problem.code

with ThreadPoolExecutor(call["clients"]) as pool:
    print(json.dumps(list(pool.map(run, range(call["clients"])))))
