export {
  expectNoOptions,
  validateOptions as optionsOf,
  warnOnce,
  withOwnLifetime,
  withOwnTtl,
} from '../arguments/given-options.ts';
export { invalidArgumentError as refusal } from '../arguments/validators.ts';
