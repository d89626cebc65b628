// Gives the clients that are compared one interface. Values are JSON in all stores.

const CONNECT = {
  meridian: ({ MeridianClient }, options) => {
    const client = new MeridianClient(options);
    return {
      get: (key) => client.get(key).then((entry) => entry?.value),
      put: (key, value) => client.put(key, value),
      update: (key, change) => client.update(key, change),
    };
  },
  redis: async ({ createClient }, options) => {
    const client = await createClient(options).connect();
    return {
      get: (key) => client.get(key).then(JSON.parse),
      put: (key, value) => client.set(key, JSON.stringify(value)),
    };
  },
  etcd: ({ Etcd3 }, options) => {
    const client = new Etcd3(options);
    return {
      get: (key) => client.get(key).json(),
      put: (key, value) => client.put(key).value(JSON.stringify(value)).exec(),
    };
  },
};

/** Imports and connects a `Library` of application.ts. */
export async function openStore({ kind, url, options }) {
  return CONNECT[kind](await import(url), options);
}
