import { syncBuiltinESMExports } from 'node:module';

/**
 * Replaces an export of one of Node's modules, including its named imports, until the result is disposed of.
 */
export function replaceBuiltin<Module extends object>(
  module: Module,
  name: keyof Module,
  value: unknown,
): Disposable {
  const original = module[name];
  const set = (next: unknown): void => {
    Object.assign(module, { [name]: next });
    syncBuiltinESMExports();
  };
  set(value);
  return { [Symbol.dispose]: () => set(original) };
}

/** Returns a function that fails like a system call. */
export const failingWith = (code: string) => (): never => {
  throw Object.assign(new Error(code), { code });
};
