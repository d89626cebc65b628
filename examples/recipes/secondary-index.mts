// Finding a record by another field: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/secondary-index.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });
await nearby.putNamespace('exact', { mode: 'strong' });
const exact = nearby.withNamespace('exact');

interface Customer {
  name: string;
  city: string;
}

function indexOf(city: string): string {
  return `by-city/${encodeURIComponent(city)}/`;
}

/** `undefined` deletes the customer. */
function saveCustomer(id: string, customer: Customer | undefined): Promise<void> {
  return exact.transaction(async (tx) => {
    const old = await tx.get<Customer>(`customer/${id}`);
    if (old && old.city !== customer?.city) tx.delete(indexOf(old.city) + id);
    if (customer) {
      tx.put(`customer/${id}`, customer);
      tx.put(indexOf(customer.city) + id, id);
    } else tx.delete(`customer/${id}`);
  });
}

async function customersIn(city: string): Promise<Customer[]> {
  const found: Customer[] = [];
  for await (const { value: id } of exact.list<string>({ prefix: indexOf(city) })) {
    const customer = (await exact.get<Customer>(`customer/${id}`))?.value;
    if (customer?.city === city) found.push(customer);
  }
  return found;
}

await saveCustomer('1', { name: 'Ada', city: 'London' });
await saveCustomer('1', { name: 'Ada', city: 'Turin' });
console.log(await customersIn('London')); // []
console.log(await customersIn('Turin')); // [ { name: 'Ada', city: 'Turin' } ]
