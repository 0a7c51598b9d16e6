/**
 * Preloaded into the processes of quick tests. It replaces src/base/program-file.ts with
 * built-program-file.ts, and caches the resolution of imports, because Node checks the file system again for
 * every module that imports a file.
 */
import { type ResolveFnOutput, registerHooks } from 'node:module';

const PROGRAM_FILE = new URL('../../src/base/program-file.ts', import.meta.url).href;
const BUILT_PROGRAM_FILE = import.meta.resolve('./built-program-file.ts');

const resolutions = new Map<string, ResolveFnOutput>();

registerHooks({
  resolve(specifier, context, nextResolve) {
    const { parentURL, conditions } = context;
    if (!parentURL?.startsWith('file:') || parentURL === BUILT_PROGRAM_FILE)
      return nextResolve(specifier, context);
    const target = specifier.startsWith('.')
      ? new URL(specifier, parentURL)
      : `${specifier} from ${new URL('.', parentURL)}`;
    const resolved = resolutions.getOrInsertComputed(`${target} for ${[...conditions]}`, () =>
      nextResolve(specifier, context),
    );
    const url = resolved.url === PROGRAM_FILE ? BUILT_PROGRAM_FILE : resolved.url;
    return { ...resolved, url, shortCircuit: true };
  },
});
