import { avalancheBits } from '@meridian/core/record/values/digests';
import type { Random } from '../../ports/random.ts';

export type Uint32Source = Pick<Random, 'uint32'>;

/**
 * The random numbers of one Redis script or transaction, which may be run several times before it commits. Each attempt
 * gets the same numbers, so that a script that derives a key name from them finds that key again.
 */
export class SeededRandom {
  readonly #random: Uint32Source;
  /** Drawn on first use, because most steps need none. */
  #seed: number | undefined;

  constructor(random: Uint32Source) {
    this.#random = random;
  }

  newGenerator(): Uint32Source {
    let count = 0;
    return {
      uint32: () => {
        this.#seed ??= this.#random.uint32();
        return avalancheBits(this.#seed + Math.imul(count++, ODD_STRIDE));
      },
    };
  }
}

/** 2^32 divided by the golden ratio, so that the inputs of neighbouring seeds do not overlap. */
const ODD_STRIDE = 0x9e3779b9;
