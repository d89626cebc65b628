export {
  adviceFor,
  allFailed,
  type Doubt,
  type ErrorCode,
  type FailedOperation,
  type Figures,
  MeridianRequestError,
  MeridianUnreachableError,
  notMeridianError as foreign,
  problemOf,
  type RetryAdvice,
} from '../api/errors.ts';
