export { withSecondTry, withUnknownOutcomeErrors as withDoubtsNamed } from '../sending/unknown-outcomes.ts';
