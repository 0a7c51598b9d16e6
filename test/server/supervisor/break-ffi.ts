/**
 * Preloaded into the supervisor, it breaks `node:ffi` in the engine that signs, as a future Node might.
 * FFI_FAULT names the fault.
 */
import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';

/** Each replaces the result of `dlopen`. */
const faults: Readonly<Record<string, string>> = {
  binding: 'dlopen(null, { EVP_PKEY_missing: {} })',
  answers: '({ functions: { ...dlopen(...args).functions, EVP_PKEY_verify: () => 1 } })',
  crash: 'dlopen(...args).functions.EVP_PKEY_free(8n)',
};
const code = `process.emitWarning = () => {};
  const ffi = process.getBuiltinModule('node:ffi');
  const { dlopen } = ffi;
  ffi.dlopen = (...args) => ${faults[process.env.FFI_FAULT ?? '']};`;
const preload = `--import=data:text/javascript,${encodeURIComponent(code)}`;

const { spawn } = childProcess;
Object.assign(childProcess, {
  spawn: (file: string, args: readonly string[], options: childProcess.SpawnOptions) =>
    spawn(
      file,
      args.flatMap((arg) => (arg === '--permission' ? [arg, preload] : arg)),
      options,
    ),
});
syncBuiltinESMExports();
