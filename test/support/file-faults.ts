/** Observes and fails the reads, writes and syncs of every FileHandle on this thread. It needs Linux. */
import fs, { type FileHandle } from 'node:fs/promises';
import type { TestContext } from 'node:test';
import { replaceBuiltin } from './replace-builtin.ts';

export interface FileCall {
  readonly name: 'open' | 'read' | 'write' | 'sync' | 'datasync';
  /** Whether the file is opened with `O_DIRECT`. */
  readonly isDirect: boolean;
}

/** Returns the code of the error with which a call fails, the most bytes that it transfers, or undefined. */
export type FileFault = (call: FileCall) => string | number | undefined;

/** Applies `fault` before each call, until the test ends. Returns the files that have been opened since. */
export function injectFileFaults(t: TestContext, fault: FileFault): readonly FileHandle[] {
  const { open, constants } = fs;
  const opened: FileHandle[] = [];
  const apply = (call: FileCall): number | undefined => {
    const outcome = fault(call);
    if (typeof outcome === 'string') throw Object.assign(new Error(outcome), { code: outcome });
    return outcome;
  };
  const replaced = replaceBuiltin(fs, 'open', async (path: string, flags: string | number, mode?: number) => {
    const isDirect = typeof flags === 'number' && (flags & constants.O_DIRECT) !== 0;
    apply({ name: 'open', isDirect });
    // The flag is dropped, so that the outcome does not depend on the file system of the temporary folder.
    const file = await open(path, isDirect ? flags & ~constants.O_DIRECT : flags, mode);
    for (const name of ['read', 'write', 'sync', 'datasync'] as const) {
      const original = file[name];
      const faulty = async (...args: unknown[]) => {
        const limit = apply({ name, isDirect });
        if (limit !== undefined) args[2] = Math.min(limit, Number(args[2]));
        return Reflect.apply(original, file, args);
      };
      Object.assign(file, { [name]: faulty });
    }
    opened.push(file);
    return file;
  });
  t.after(() => replaced[Symbol.dispose]());
  return opened;
}

/** Fails the call with this name and kind of descriptor once, after `skipped` such calls. */
export function failOnce({ name, isDirect }: FileCall, code: string, skipped = 0): FileFault {
  let calls = 0;
  return (call) =>
    call.name === name && call.isDirect === isDirect && calls++ === skipped ? code : undefined;
}
