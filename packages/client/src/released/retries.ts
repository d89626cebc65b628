export {
  isRetryable,
  mayBeApplied,
  type Outcome,
  outcomeOfCode,
  outcomeOfError,
  outcomeOfResponse as outcomeOfAnswer,
  repeatedEffectOf,
} from '../http/outcomes.ts';
