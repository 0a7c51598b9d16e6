/** Runs this clone's commands behind the gate, with a temporary server as the destination of a migration. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { cloneProgram } from '../../bootstrap/program.mjs';
import { lockholm, serve } from '../../tour/common/server.ts';
import type { Gate } from './gate.ts';

export interface Places {
  /** This folder is removed at the end. */
  readonly scratch: string;
  /** The owner keeps this folder, which gets the whole output of each command. */
  readonly kept: string;
}

export type Commands = Awaited<ReturnType<typeof prepareCommands>>;

const profile = (name: string, settings: object): string =>
  [`[profile ${name}]`, ...Object.entries(settings).map((pair) => pair.join(' = ')), ''].join('\n');

/** Starts the server, and writes the profiles `aws` and `here`. `stopAll` of the tour stops the server. */
export async function prepareCommands(
  gate: Gate,
  { scratch, kept }: Places,
  { id, region }: { readonly id: string; readonly region: string },
  signal: AbortSignal,
) {
  const { data, endpoint } = await serve({ data: join(scratch, 'data') });
  const { AccessKey } = JSON.parse(await lockholm('account', 'create', '--id', id, '--data', data, '--json'));
  const credentials = { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey };
  const keysOf = ({ accessKeyId, secretAccessKey }: Gate['credentials']) => ({
    region,
    aws_access_key_id: accessKeyId,
    aws_secret_access_key: secretAccessKey,
  });
  const AWS_CONFIG_FILE = join(scratch, 'config');
  const here = profile('here', { ...keysOf(credentials), endpoint_url: endpoint });
  await writeFile(AWS_CONFIG_FILE, profile('aws', keysOf(gate.credentials)) + here);
  // The commands inherit nothing with which they could find the owner's credentials.
  const env = {
    ...gate.environment,
    HOME: scratch,
    AWS_CONFIG_FILE,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_MAX_ATTEMPTS: process.env.AWS_MAX_ATTEMPTS,
  };
  const program = await cloneProgram();
  return {
    /** The settings of an SDK client for the temporary server. */
    here: { endpoint, credentials, region },

    /** Runs a command with `--json`, and keeps its output under `name`. After a failure, it may be empty. */
    async run<Json>(name: string, args: readonly string[], input = '') {
      const child = spawn(process.execPath, [program, ...args, '--json'], { env, cwd: kept, signal });
      child.stdin.on('error', () => undefined).end(input);
      const [stdout, stderr] = await Promise.all([
        text(child.stdout),
        text(child.stderr),
        once(child, 'close'),
      ]);
      if (stdout !== '') await writeFile(join(kept, `${name}.json`), stdout);
      if (stderr !== '') await writeFile(join(kept, `${name}.log`), stderr);
      return { code: child.exitCode, json: stdout === '' ? undefined : (JSON.parse(stdout) as Json) };
    },
  };
}
