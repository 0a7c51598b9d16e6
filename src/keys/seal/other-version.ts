import { SealError } from './file/error.ts';
import { loadSeal } from './file/file.ts';

/**
 * Throws SealError if another version of Lockholm wrote the seal, so that a command can refuse it before it
 * writes anything. Other problems are left to the code that uses the seal.
 */
export function refuseSealOfOtherVersion(path: string): void {
  try {
    loadSeal(path);
  } catch (error) {
    if (error instanceof SealError && (error.code === 'development' || error.code === 'newer')) throw error;
  }
}
