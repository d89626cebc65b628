"""Uses redis-py on an eventual and a strong namespace. redis-libraries.test.ts runs this."""

import sys

import redis

for protocol in (2, 3):
    eventual, strong = (redis.from_url(url, protocol=protocol) for url in sys.argv[1:])
    eventual.flushdb()
    strong.flushdb()

    pipeline = eventual.pipeline()
    for number in range(2000):
        pipeline.set(f"key:{number}", number, ex=600)
    assert pipeline.execute() == [True] * 2000
    assert len(set(eventual.scan_iter("key:1*"))) == 1111
    assert eventual.incrbyfloat("key:1", 0.5) == 1.5
    assert eventual.hset("user", mapping={"name": "Ada", "visits": 1}) == 2
    assert eventual.hgetall("user") == {b"name": b"Ada", b"visits": b"1"}
    assert eventual.info()["redis_version"] == "7.2.4"
    assert eventual.command()["get"]["arity"] == 2

    def double(pipe):
        before = int(pipe.get("stock"))
        pipe.multi()
        pipe.set("stock", 2 * before)

    strong.set("stock", 21)
    strong.transaction(double, "stock")
    assert strong.get("stock") == b"42"

    with strong.lock("door", timeout=600) as lock:
        assert not strong.lock("door").acquire(blocking=False)
        assert lock.extend(600) and strong.ttl("door") > 600
        assert lock.reacquire() and strong.ttl("door") <= 600
    assert not strong.exists("door")

    print(f"RESP{protocol} works")
