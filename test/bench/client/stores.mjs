// Gives the clients that are compared one interface. Values are JSON in all stores.

const CONNECT = {
  meridian: ({ MeridianClient }, options) => {
    const client = new MeridianClient(options);
    const cookies = [];
    return {
      get: (key) => client.get(key).then((entry) => entry?.value),
      put: (key, value) => client.put(key, value),
      update: (key, change) => client.update(key, change, { merge: 'fields' }),
      list: (prefix, start, pageSize) => client.listPage({ prefix, start, pageSize }).then(({ items }) => items),
      async watch(prefix) {
        for await (const { type } of client.watch(prefix)) if (type === 'ready') return;
      },
      putAll: (keys, value) => Promise.all(keys.map((key) => client.put(key, value))),
      deletePrefix: (prefix) => client.deletePrefix(prefix),
      async putAs(user, key, value) {
        const own = client.withSession(cookies[user]);
        await own.put(key, value);
        cookies[user] = own.session;
      },
      transfer: (from, to) =>
        client.transaction(async (tx) => {
          const [source = 0, target = 0] = await tx.getMany([from, to]);
          tx.put(from, source - 1);
          tx.put(to, target + 1);
        }),
    };
  },
  redis: async ({ createClient }, options) => {
    const client = await createClient(options).connect();
    return {
      get: (key) => client.get(key).then(JSON.parse),
      put: (key, value) => client.set(key, JSON.stringify(value)),
    };
  },
  etcd: ({ Etcd3, Range }, options) => {
    const client = new Etcd3(options);
    const put = (key, value) => client.put(key).value(JSON.stringify(value)).exec();
    return {
      get: (key) => client.get(key).json(),
      put,
      update: (key, change) => changeInEtcd(client, [key], change),
      async list(prefix, start, limit) {
        const range = { key: Buffer.from(start), range_end: Range.prefix(prefix).end, limit };
        return (await client.kv.range(range)).kvs.map(({ key, value }) => ({
          key: `${key}`,
          value: JSON.parse(value),
        }));
      },
      putAs: (_user, key, value) => put(key, value),
      transfer: (from, to) => changeInEtcd(client, [from, to], (balance = 0, at) => balance + (at === 0 ? -1 : 1)),
    };
  },
};

/** etcd's fastest safe method: reads at one member, and writes if the revisions are unchanged. */
async function changeInEtcd({ kv }, names, change) {
  const keys = names.map((name) => Buffer.from(name));
  for (let hasSucceeded = false; !hasSucceeded;) {
    const ranges = keys.map((key) => ({ key, serializable: true }));
    const read =
      keys.length === 1
        ? [await kv.range(ranges[0])]
        : (await kv.txn({ success: ranges.map((range) => ({ request_range: range })) })).responses.map(
            (one) => one.response_range,
          );
    const rows = read.map(({ kvs }) => kvs[0]);
    const changed = rows.map((row, at) => Buffer.from(JSON.stringify(change(row && JSON.parse(row.value), at))));
    const compare = keys.map((key, at) => ({
      key,
      result: 'Equal',
      target: 'Mod',
      mod_revision: rows[at]?.mod_revision ?? 0,
    }));
    const success = keys.map((key, at) => ({ request_put: { key, value: changed[at] } }));
    hasSucceeded = (await kv.txn({ compare, success })).succeeded;
  }
}

/** Imports and connects a `Library` of application.ts. */
export async function openStore({ kind, url, options }) {
  return CONNECT[kind](await import(url), options);
}
