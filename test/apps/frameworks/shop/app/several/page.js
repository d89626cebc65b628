import { withSeveralEndpoints } from '../../clients.js';

export default async function Page() {
  const price = await withSeveralEndpoints.get('price');
  return <b>{price.value}</b>;
}
