import { join, resolve } from 'node:path';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { Machine } from './machine.ts';
import { bytesIn } from './resources.ts';
import { addressOf, dataOf, Site } from './site.ts';
import { folderAt, type Sizes, sqliteIn } from './storage.ts';

export class OneServer extends Site {
  readonly servers = [new Machine('server')] as const;
  readonly machines = this.servers;
  readonly volumeHost = addressOf(1);
  readonly #backup = resolve('backup');
  readonly storage = {
    ...sqliteIn(dataOf(this.operator)),
    content: folderAt(join(dataOf(this.operator), 'objects')),
    backup: folderAt(this.#backup),
  };

  setUp(): Promise<void> {
    return this.init(`--backup ${this.#backup}`);
  }

  async rotateSeal(): Promise<void> {
    await this.runApproved('seal rotate --yes');
  }

  async replaceServer(): Promise<void> {
    await this.operator.destroy();
    await this.operator.run(`init --folder server --restore ${this.recovery}`);
    await this.start(this.operator);
    await this.runApproved('backup promote --up-to-date');
    this.logBeganAt = Date.now();
  }

  /** The custody report relies on this record. */
  async findOldestBackup(): Promise<number> {
    const { Backups } = await callOperator(dataOf(this.operator), 'ListBackups', {});
    return Math.min(...Backups.map(({ Created }) => Date.parse(Created)));
  }

  async measureDisks() {
    const data: Sizes = [['data directory', bytesIn(dataOf(this.operator))]];
    return { data, changeFeed: 0, backup: bytesIn(this.#backup) };
  }
}
