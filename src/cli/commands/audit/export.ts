/**
 * `lockholm audit export`: saves a tenant's audit log with its checkpoint and proofs, for offline
 * verification.
 */

import { createWriteStream, existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { syncFile } from '@lockholm/base/files/durable-file';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, quoteForShell } from '../../terminal/output.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import { failCheck } from './trust.ts';

const defineCommand = (audit: Command) =>
  addServerOptions(
    addProfileOptions(
      audit
        .command('export')
        .argument('<file>', 'the file to create')
        .summary('Export your account’s audit log, with its checkpoint and proofs')
        .description(
          'Export your account’s audit log, with its checkpoint and proofs. Run this command as a tenant, and check the file with lockholm audit verify.',
        )
        .option('--state <file>', 'include the proof that the log extends the checkpoint in this file')
        .option('--new', 'leave out the entries that the last verification covered'),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerExport(audit: Command): void {
  defineCommand(audit).action(async (file, options) => {
    const bytes = await exportLog(file, options).catch(failCheck);
    if (options.json) return printJson({ file, bytes });
    print(
      `Wrote ${readableSize(bytes)}, not yet verified. To verify: lockholm audit verify ${quoteForShell(file)}`,
    );
  });
}

/**
 * Writes the export, and returns its size in bytes. The export is not verified here, so that a tenant can
 * keep the evidence of a failed verification.
 */
async function exportLog(file: string, options: Options): Promise<number> {
  // An earlier export may be the only copy of entries that the server has since lost.
  if (existsSync(file)) throw new Failure(`${file} exists. Name a new file.`);
  const [{ fetchEvidence }, { readSaved, savedPath }] = await Promise.all([
    import('./tenant/fetch.ts'),
    import('./tenant/saved.ts'),
  ]);
  const client = await ApiClient.open(options);
  const saved = await readSaved(savedPath(options.state, client));
  const partial = `${file}.${process.pid}.partial`;
  const output = createWriteStream(partial, { flags: 'wx', mode: 0o600 });
  const line = progressLine();
  try {
    await pipeline(async function* () {
      for await (const record of fetchEvidence(client, saved, options.new)) {
        line.show(`Exported ${readableSize(output.bytesWritten)}`);
        yield `${JSON.stringify(record)}\n`;
      }
    }, output);
    await syncFile(partial);
    await rename(partial, file);
    return output.bytesWritten;
  } finally {
    line.end();
    await rm(partial, { force: true });
  }
}
