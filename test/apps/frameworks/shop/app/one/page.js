import { withOneEndpoint } from '../../clients.js';

export default async function Page() {
  const price = await withOneEndpoint.get('price');
  return <b>{price.value}</b>;
}
