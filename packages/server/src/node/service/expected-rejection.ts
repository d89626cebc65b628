import { MeridianError } from '@meridian/core/base/errors';

/** A normal "no" to a client's question. Its status is 5xx, but it is neither logged nor traced as a failure. */
export class ExpectedRejection extends MeridianError {}
