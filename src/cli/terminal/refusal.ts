import { EXIT_USAGE, Failure } from './failure.ts';

/** Returns the usage error for input that a command refuses before it has changed anything. */
export const refusal = (text: string): Failure => new Failure(`${text} Nothing was changed.`, EXIT_USAGE);
