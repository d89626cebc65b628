import * as fc from 'fast-check';

/**
 * Property tests use the same seed in each run, so that only changes of the code can break them. Set `PROPERTY_SEED` to
 * another number, or to `random`, for other cases. A failure prints its seed.
 */
const { PROPERTY_SEED = '1' } = process.env;
if (PROPERTY_SEED !== 'random') fc.configureGlobal({ seed: Number(PROPERTY_SEED) });
