import { SealError } from './file/error.ts';
import { loadSeal } from './file/file.ts';

/**
 * Throws SealError `development` if a development version wrote the seal. A seal that is missing or unusable
 * for another reason passes.
 */
export function refuseDevelopmentSeal(path: string): void {
  try {
    loadSeal(path);
  } catch (error) {
    if (error instanceof SealError && error.code === 'development') throw error;
  }
}
