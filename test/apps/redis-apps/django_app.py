"""A Django application with its cache, sessions, locks and rate limits at REDIS_URL.

redis-applications.test.ts starts it with the address to serve, and with the backend in CACHE_BACKEND.
"""

import os
import sys
from wsgiref.simple_server import make_server

import limits
import redis
from django.conf import settings
from django.core.cache import cache
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import path

URL = os.environ["REDIS_URL"]
HOUR = 3600

settings.configure(
    ALLOWED_HOSTS=["127.0.0.1"],
    CACHES={"default": {"BACKEND": os.environ["CACHE_BACKEND"], "LOCATION": URL, "TIMEOUT": HOUR}},
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for tests",
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
)
storage = limits.storage.storage_from_string(URL)
urlpatterns = []


def route(view):
    """Serves a function under its name. The query has its arguments."""

    def respond(request):
        try:
            answer = view(request, **request.GET.dict())
        except Exception as error:
            answer = JsonResponse(f"{type(error).__name__}: {error}", safe=False, status=500)
        return answer if isinstance(answer, JsonResponse) else JsonResponse(answer, safe=False)

    urlpatterns.append(path(view.__name__.replace("_", "-"), respond))


@route
def add(request, key, value):
    return cache.add(key, int(value))


@route
def put_many(request, **values):
    cache.set_many(values)


@route
def get_many(request, keys):
    found = cache.get_many(keys.split(","))
    return [found.get(key) for key in keys.split(",")]


@route
def forget(request, keys):
    cache.delete_many(keys.split(","))


@route
def clear(request):
    cache.clear()


@route
def increment(request, key, times):
    return [cache.incr(key) for _ in range(int(times))]


@route
def visit(request):
    request.session["visits"] = request.session.get("visits", 0) + 1
    return request.session["visits"]


@route
def log_out(request):
    request.session.flush()


def door(owner):
    # Django's own backend has no locks, so applications take those of redis-py.
    locks = cache if hasattr(cache, "lock") else redis.from_url(URL)
    door = locks.lock("door", timeout=HOUR)
    door.local.token = owner.encode()
    return door


@route
def lock(request, owner):
    return door(owner).acquire(blocking=False, token=owner)


@route
def release(request, owner):
    try:
        door(owner).release()
    except redis.exceptions.LockNotOwnedError:
        return False
    return True


@route
def limited(request, by):
    limiter = limits.strategies.STRATEGIES[by](storage)
    # A window is a year long, so a sliding one forgets nothing during a test.
    is_allowed = limiter.hit(limits.parse("5/year"), by)
    return JsonResponse(is_allowed, safe=False, status=200 if is_allowed else 429)


host, port = sys.argv[1].split(":")
make_server(host, int(port), get_wsgi_application()).serve_forever()
