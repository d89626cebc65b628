export {
  isRefusalOfContent,
  mayBeOptimistic as mayBeGuess,
  OPTIMISTIC_READ as GUESS,
  type WithOptimisticRead as WithGuess,
} from '../requests/optimistic-reads.ts';
