import { join } from 'node:path';

/** Resolves a path relative to bench/. */
export const benchPath = (...parts: readonly string[]): string => join(import.meta.dirname, '..', ...parts);
/** Resolves a path relative to the repository's root. */
export const projectPath = (...parts: readonly string[]): string => benchPath('..', ...parts);
