export {
  isFrameworkSignal,
  isInNextJs,
  randomFraction as lot,
  randomHex,
  type Uncached,
  uncachedRequests,
} from '../runtime/runtimes.ts';
