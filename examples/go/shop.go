// Start the demo, and run: go run examples/go/shop.go examples/go/meridian.go

package main

import (
	"fmt"
	"log"
)

const virginia, tokyo = "http://127.0.0.1:8001", "http://127.0.0.1:8003"

var shop = &Meridian{Nodes: []string{virginia, tokyo}, Namespace: "default"}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	must(shop.Key("PUT", "cart:7", Object{"value": []string{"tea"}, "ttl": 3600}, nil))
	fmt.Println(string(must(shop.Key("GET", "cart:7", nil, nil)).Value)) // ["tea"]
	visits := must(shop.Key("PATCH", "visits:go", Object{"increment": 2}, nil))
	fmt.Println(string(visits.Value)) // 2
	update()
	session()
	order()
}

func union(carts [][]string) (all []string) {
	seen := map[string]bool{}
	for _, cart := range carts {
		for _, item := range cart {
			if !seen[item] {
				all, seen[item] = append(all, item), true
			}
		}
	}
	return all
}

func update() {
	addMilk := func(cart []string) []string { return append(cart, "milk") }
	fmt.Println(must(Update(shop, "cart:7", addMilk, union))) // [tea milk]
}

func session() {
	abroad := &Meridian{Nodes: []string{tokyo}, Namespace: "default", Session: shop.Session}
	fmt.Println(string(must(abroad.Key("GET", "cart:7", nil, nil)).Value)) // ["tea","milk"]
}

func order() {
	exact := &Meridian{Nodes: []string{virginia, tokyo}, Namespace: "exact", Strong: true}
	must(exact.Request("PUT", "", Object{"mode": "strong"}, nil))
	stock := must(exact.Key("PUT", "stock", Object{"value": 3}, nil))
	done := must(exact.Request("POST", "/transaction", Object{"operations": []Object{
		{"op": "increment", "key": "stock", "increment": -1, "min": 0},
		{"op": "put", "key": "order:1", "value": Object{"item": "lamp"}},
	}}, nil))
	fmt.Println(string(done.Results[0].Value)) // 2
	_, err := exact.Key("PUT", "stock", Object{"value": 4}, Headers{"If-Match": stock.ETag})
	if problem, ok := err.(Problem); ok {
		fmt.Println(problem.Code) // CONDITION_FAILED
	}
}
