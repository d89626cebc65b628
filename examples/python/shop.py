"""Start the demo, and run: python3 examples/python/shop.py"""

from meridian import Meridian, Problem

VIRGINIA, TOKYO = "http://127.0.0.1:8001", "http://127.0.0.1:8003"

shop = Meridian([VIRGINIA, TOKYO])
shop.key("PUT", "cart:7", {"value": ["tea"], "ttl": 3600})
print(shop.key("GET", "cart:7")["value"])  # ['tea']
print(shop.key("PATCH", "visits:python", {"increment": 2})["value"])  # 2

def union(carts):
    return {item for cart in carts for item in cart}

print(shop.update("cart:7", lambda cart: [*(cart or []), "milk"], union))  # ['tea', 'milk']

abroad = Meridian([TOKYO], session=shop.session)
print(abroad.key("GET", "cart:7")["value"])  # ['tea', 'milk']

exact = Meridian([VIRGINIA, TOKYO], "exact", strong=True)
exact.request("PUT", "", {"mode": "strong"})
stock = exact.key("PUT", "stock", {"value": 3})
done = exact.request("POST", "/transaction", {"operations": [
    {"op": "increment", "key": "stock", "increment": -1, "min": 0},
    {"op": "put", "key": "order:1", "value": {"item": "lamp"}},
]})
print(done["results"][0]["value"])  # 2
try:
    exact.key("PUT", "stock", {"value": 4}, {"If-Match": stock["etag"]})
except Problem as problem:
    print(problem.code)  # CONDITION_FAILED
