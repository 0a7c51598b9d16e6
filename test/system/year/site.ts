/** The operator's side of the year: what one server and several nodes have in common. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { DAY_MS } from '../../../src/base/clock.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { person, runFile, signedBy } from '../../support/custodians.ts';
import { eventually, HOUR_MS } from './clock.ts';
import type { Machine } from './machine.ts';
import { periods } from './options.ts';
import type { Sizes, Storage } from './storage.ts';

const CUSTODIANS = ['ana', 'ben', 'cho'];

/** The machines have loopback addresses of their own, so that they can keep their usual ports. */
const network = `127.98.${randomInt(256)}`;
export const addressOf = (machine: number): string => `${network}.${machine}`;

export const dataOf = (server: Machine): string => server.path('server', 'data');
export const sealOf = (server: Machine): string => server.path('server', 'seal', 'seal');

export abstract class Site {
  /** The machines that run `lockholm serve`. The operator works on the first. */
  abstract readonly servers: readonly [Machine, ...Machine[]];
  /** All machines of the operator whose memory and open files are measured. */
  abstract readonly machines: readonly Machine[];
  /** The address at which clients reach volumes. */
  abstract readonly volumeHost: string;
  abstract readonly storage: Storage;
  /** The file of the operator's own CA, which join files then lack. */
  readonly ca?: string;
  readonly recovery = resolve('safe');
  /** Until this time, deletions may be postponed because the server was off. */
  pausedUntil = 0;
  /** Earlier points may stay in the backup for as long as a point of this time. */
  backupsKeptFrom = 0;
  /** Whether the server was off for so long that the operator must still confirm the clock. */
  wasLongOff = false;
  /** When a row was damaged, until the operator has acknowledged its repair. */
  rowDamagedAt: number | undefined;
  /** Each restore begins a new audit log. */
  logBeganAt = Date.now();
  reviewedAt = Date.now();

  abstract setUp(): Promise<void>;
  abstract rotateSeal(): Promise<void>;
  /** Replaces a server's machine by the steps of docs/operations/recovery.md. */
  abstract replaceServer(): Promise<void>;
  /** Returns the time of the oldest point in the repository. */
  abstract findOldestBackup(): Promise<number>;
  /** Returns the bytes on disk: for each place that stores data, the change feed and the whole backup. */
  abstract measureDisks(): Promise<{
    readonly data: Sizes;
    readonly changeFeed: number;
    readonly backup: number;
  }>;
  /** The step of the alert about the operator's own certificate. A server that issues its own has none. */
  renewCertificate?(): Promise<void>;
  /** Gives the other nodes the settings of the first, while they run. */
  shareSettings?(): Promise<void>;

  get operator(): Machine {
    return this.servers[0];
  }

  get endpoints(): readonly string[] {
    return this.servers.map((_, i) => `https://${addressOf(i + 1)}:4566`);
  }

  /** Whether the server has had a full day for a chore that was due at that time. */
  isOverdue(due: number, now = Date.now()): boolean {
    return now > Math.max(due, this.pausedUntil) + DAY_MS;
  }

  status(server = this.operator) {
    return callOperator(dataOf(server), 'GetStatus', {});
  }

  async start(server: Machine): Promise<void> {
    await server.start('serve --config server/lockholm.yaml', / serves https:/);
    await eventually(`${server.name} starts`, () => this.status(server));
  }

  async startAll(): Promise<void> {
    await Promise.all(this.servers.map((server) => this.start(server)));
  }

  async stopAll(): Promise<void> {
    for (const server of this.servers) await server.stop();
  }

  sign(file: string, ...names: readonly string[]): void {
    const path = resolve(this.operator.folder, file);
    writeFileSync(path, JSON.stringify(signedBy(JSON.parse(readFileSync(path, 'utf8')), ...names)));
  }

  /** Ana requests a command, which `run` runs with further flags, and Ben approves it. Returns the file. */
  async approve(run: (flags: string) => Promise<unknown>): Promise<string> {
    const file = `request-${Date.now()}.json`;
    await run(`--request ${file} --by ana --reason soak`);
    this.sign(file, 'ana', 'ben');
    return file;
  }

  async runApproved(line: string) {
    const file = await this.approve((flags) => this.operator.run(`${line} ${flags}`));
    return this.operator.run(`custodians run ${file}`);
  }

  async reviewActions(): Promise<void> {
    this.reviewedAt = Date.now();
    const { stdout } = await this.operator.run('custodians review --json');
    const finding = { verdict: 'justified', note: 'soak' } as const;
    for (const { statement } of JSON.parse(stdout))
      await runFile(dataOf(this.operator), signedBy({ statement, finding, signatures: [] }, 'cho'));
  }

  /** Follows docs/deployment/multi-tenancy.md. */
  protected async init(flags: string): Promise<void> {
    const { operator } = this;
    for (const name of CUSTODIANS) writeFileSync(operator.path(`${name}.pub`), person(name).sshKey);
    await operator.run(
      `init --folder server --public-url ${this.endpoints[0]} --listen ${addressOf(1)}:4566 ${flags} ` +
        `--admin-listen ${addressOf(1)}:9566 --console-listen off --recovery-folder ${this.recovery} ` +
        '--allow-single-disk yes --jurisdiction DE --provider nobody --hsm-allow-list 127.0.0.0/8 --custodians ana.pub,ben.pub,cho.pub ' +
        `--legal-orders yes --notice-delay-days 90 --audit-retention-days ${periods.log} ` +
        `--backup-days ${periods.backup} --domain-key-rotation-days ${periods.domainKey}`,
    );
    await this.start(operator);
    this.sign('server/custodians.json', ...CUSTODIANS);
    await operator.run('custodians run server/custodians.json');
  }

  /** Waits until the server reports a repair of that kind since the time `since`. */
  async awaitRepair(kind: string, since: number): Promise<void> {
    await eventually('the damage is repaired', async () => {
      const { Repairs, Damage } = await callOperator(dataOf(this.operator), 'DescribeScrub', {});
      const isRepaired = Repairs.some(({ Kind, Time }) => Kind === kind && Date.parse(Time) >= since);
      assert.ok(isRepaired && Damage.length === 0, JSON.stringify({ last: Repairs.at(-1), Damage }));
    });
  }

  /** Waits until the jobs are done, and the backup has all that came before the last skip. */
  async awaitBackup(): Promise<void> {
    const since = Date.now() - HOUR_MS / 2;
    await eventually('the backup catches up', async () => {
      const { Backup, Jobs } = await this.status();
      const times = [Backup.NewestPoint ?? '', Backup.VolumesAsOf ?? Backup.NewestPoint ?? ''];
      const isCurrent = times.every((time) => Date.parse(time) >= since);
      assert.ok(isCurrent && Backup.IncompletePoints === 0, JSON.stringify(Backup));
      assert.equal(Jobs.Running, 0, 'jobs are still running');
    });
  }
}
