/**
 * Plants faults in our evaluator, to show that the comparison finds them. A fault is a change of the source
 * text that exists only in memory, in a separate instance of the evaluator's modules.
 */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import type { decideCase } from '../../../src/platform/auth/decision-case.ts';

export interface Fault {
  readonly name: string;
  /** A file of src/policy/. */
  readonly file: string;
  readonly correct: string;
  readonly faulty: string;
}

export const faults: readonly Fault[] = [
  {
    name: 'a Deny in a session policy is ignored',
    file: 'decide.ts',
    correct: '(session?.some(denies) ?? false)',
    faulty: 'false',
  },
  {
    name: "a resource policy alone admits another account's caller",
    file: 'decide.ts',
    correct: "isSameAccount && resourceAllowance?.match === 'caller'",
    faulty: "resourceAllowance?.match === 'caller'",
  },
  {
    name: 'NotPrincipal exempts a caller that has a boundary',
    file: 'principal.ts',
    correct: '!hasBoundary && isExcepted(principal)',
    faulty: 'isExcepted(principal)',
  },
  {
    name: 'NumericLessThan accepts an equal number',
    file: 'operators.ts',
    correct: 'ordered(parseNumber, (value, limit) => value < limit)',
    faulty: 'ordered(parseNumber, (value, limit) => value <= limit)',
  },
  {
    name: 'a variable without a value is replaced by an empty string',
    file: 'pattern.ts',
    correct: 'values.length === 0) return fallback;',
    faulty: "values.length === 0) return fallback ?? '';",
  },
];

const SOURCES = new URL('../../../src/', import.meta.url);

/**
 * Loads `decideCase` with one fault.
 * @throws If the source no longer has the text that the fault replaces.
 */
export async function plant(fault: Fault): Promise<typeof decideCase> {
  // Node loads a module again if its URL has a new query.
  const query = `?fault=${faults.indexOf(fault)}`;
  const folder = new URL('policy/', SOURCES).href;
  const file = new URL(fault.file, folder);
  const parts = readFileSync(file, 'utf8').split(fault.correct);
  if (parts.length !== 2) throw new Error(`${fault.file} must contain this text once: ${fault.correct}`);
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context);
      return found.url.startsWith(folder) ? { ...found, url: found.url + query } : found;
    },
    load(url, context, next) {
      const loaded = next(url, context);
      return url === file.href + query ? { ...loaded, source: parts.join(fault.faulty) } : loaded;
    },
  });
  try {
    return (await import(new URL(`platform/auth/decision-case.ts${query}`, SOURCES).href)).decideCase;
  } finally {
    hooks.deregister();
  }
}
