export { checkReadBack, validateEntry as checkedEntry, validateSchema as checked } from '../arguments/schema.ts';
