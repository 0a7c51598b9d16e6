/**
 * node tools/release/precompile.ts FOLDER: compiles a build's API process into that build's compile cache.
 * Other processes fill the cache when they first run, but the sandbox lets the API process only read it.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { hardened } from '../../src/base/processes/hardening.ts';
import { API_PROCESS_FLAGS } from '../../src/server/supervisor/supervisor.ts';
import { COMPILE_CACHE } from '../bootstrap/program.mjs';

const [folder] = process.argv.slice(2);
if (!folder) throw new Error('Give the folder of a build.');

// Node compiles all modules before it links them. The import of a missing name fails then, so nothing runs.
const apiProcess = pathToFileURL(join(folder, 'server/api-process/main.js'));
const importer = `data:text/javascript,${encodeURIComponent(`import { missing } from "${apiProcess}";`)}`;
const script = 'import(process.argv[1]).catch(() => {})';
// V8 accepts compiled code only under the flags with which it was made.
execFileSync(process.execPath, hardened([...API_PROCESS_FLAGS, '--eval', script, importer]), {
  env: { NODE_COMPILE_CACHE: join(folder, COMPILE_CACHE) },
});
