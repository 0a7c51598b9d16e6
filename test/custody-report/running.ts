/**
 * A running server for the worked cases: people declared as docs/audit/custody-report.md has them, keys made
 * by the stock SDK, answers read from `lockholm custody`.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { KMSClient } from '@aws-sdk/client-kms';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import type { Report, SubjectReport } from '../../src/custody-report/evaluate/model/report.ts';
import { unpackReport } from '../../src/custody-report/format/packed.ts';
import type { Question } from '../../src/custody-rules/questions.ts';
import type { Access } from '../custody-rules/verdicts.ts';
import { inThisProcess, lockholm, type Outcome } from '../support/command-line.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const by = { 'declared-by': 'A', 'declared-at': '2026-11-24' };
/** Staff may run nothing but the command: else it is the server's user. */
export const commandOnly = [{ fact: 'confined', party: 'staff', ...by }];

export interface RunningServer {
  readonly folder: string;
  readonly data: string;
  readonly kms: KMSClient;
  readonly endpoint: string;
  readonly credentialsFile: string;
  readonly configFile: string;
  /** `lockholm custody <args>` on this server. */
  custody(...args: readonly string[]): Promise<Outcome>;
  command(...args: readonly string[]): Promise<Outcome>;
  /** With further options. */
  report(subject?: string, ...options: readonly string[]): Promise<Report>;
  /** The access of each actor. */
  cells(
    subject: string,
    actors: readonly string[],
    ...options: readonly string[]
  ): Promise<readonly Access[]>;
  stop(): Promise<void>;
}

/** `more`: further arguments of `serve`, of which files may lie in the folder. */
export async function startRunning(
  facts: readonly object[] = commandOnly,
  more: (folder: string) => readonly string[] = () => [],
): Promise<RunningServer> {
  const folder = await temporaryFolder();
  const config = join(folder.path, 'lockholm.yaml');
  await writeFile(config, JSON.stringify({ facts }));
  const server = await startServer({
    data: join(folder.path, 'data'),
    args: ['--config', config, ...more(folder.path)],
  });
  const text = await readFile(server.credentialsFile, 'utf8');
  const value = (name: string): string => new RegExp(`^${name} = (.*)$`, 'm').exec(text)?.[1] ?? '';
  const kms = new KMSClient({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: {
      accessKeyId: value('aws_access_key_id'),
      secretAccessKey: value('aws_secret_access_key'),
    },
  });
  const command = (...args: readonly string[]) => lockholm([...args, '--data', server.data]);
  const custody = (...args: readonly string[]) =>
    inThisProcess(registerCustody, ['custody', ...args, '--data', server.data], {});
  const report = async (subject?: string, ...options: readonly string[]): Promise<Report> => {
    const { code, stdout, stderr } = await custody(
      'report',
      ...(subject ? [subject] : []),
      '--json',
      ...options,
    );
    assert.equal(code, 0, stderr);
    return unpackReport(JSON.parse(stdout));
  };
  return {
    folder: folder.path,
    data: server.data,
    kms,
    endpoint: server.endpoint,
    credentialsFile: server.credentialsFile,
    configFile: server.configFile,
    custody,
    command,
    report,
    async cells(subject, actors, ...options) {
      const [found] = (await report(subject, ...options)).subjects;
      return reportedCells(found, actors);
    },
    async stop() {
      kms.destroy();
      await server.stop();
      await folder.remove();
    },
  };
}

/**
 * Fails unless the report says that these actors succeed alone, now or from the next start, as an attempt
 * did.
 */
export function assertAlone(
  subject: SubjectReport | undefined,
  question: Question,
  ...actors: readonly string[]
): void {
  for (const id of actors) {
    const cell = subject?.rows.find(({ actor }) => actor.id === id)?.cells[question];
    assert.ok([cell?.answer, cell?.fromNextStart?.answer].includes('alone'), `${id}: ${question}`);
  }
}

/** The access of each actor to one subject of a report. */
export const reportedCells = (
  subject: SubjectReport | undefined,
  actors: readonly string[],
): readonly Access[] =>
  actors.map((actor) => {
    const row = subject?.rows.find(({ actor: { id } }) => id === actor);
    return { material: row?.cells.M.text, use: row?.cells.U.text };
  });
