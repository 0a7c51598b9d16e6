/** Runs the whole tour and returns its server, with a description of each unexpected result. */

import { join } from 'node:path';
import type { Report } from '../../src/custody/report/report.ts';
import type { Arrangement } from './arrangement.ts';
import { Order } from './order/order.ts';
import { searchFolder } from './order/search-folder.ts';
import { followWarrant } from './order/warrant.ts';
import { line, step, title } from './screen.ts';
import { lockholm, type Server, serve } from './server.ts';
import { makeTenant, type Tenant } from './tenant/tenant.ts';
import { compareVolumes } from './tenant/volumes.ts';
import { newFile, type TourFile } from './tour-file.ts';
import { type Result, resultOf } from './verdict/check.ts';
import { reportOf, writePage } from './verdict/reports.ts';
import { showCost, showCrosswalk, showSearch, showServed, showTable } from './verdict/show.ts';

export interface TourOptions {
  /** The temporary working folder. */
  readonly folder: string;
  /** The folder for the HTML reports, which outlive the tour. */
  readonly pages: string;
  readonly hasConsole: boolean;
}

export async function tour({ folder, pages, hasConsole }: TourOptions) {
  title('Who can read it? One file is stored under each way to encrypt.');
  const stage = await Stage.open(folder);
  const { tenant } = stage;
  const { inStore } = tenant;

  title('ACT 1. A warrant is served on whoever runs the server: hand over the file.');
  await followWarrant({ server: stage.server, tenant, file: stage.file, folder });

  title('ACT 2. The operator is ordered to go around that procedure, with disk and seal.');
  const before = await stage.order('connected', tenant.arrangements);
  const page = (name: string) => join(pages, `custody-${name}.html`);
  await writePage(stage.server.data, page('connected'));

  title('ACT 3. The customer disconnects the key store, and the order is served again.');
  await tenant.disconnectStore();
  step('disconnected');
  const disconnected = { ...inStore, number: '5', name: 'the same, disconnected' };
  const after = await stage.order('disconnected', [disconnected]);

  title('ACT 4. The HSMs stop, as in a shutdown, and the order is served again.');
  await stage.restart(hasConsole);
  step('the server runs again; its HSMs wait for the customer’s unlock code');
  const stopped = await stage.order('stopped', [
    { ...inStore, number: '5s', name: 'the same, HSMs stopped' },
  ]);
  await writePage(stage.server.data, page('stopped'));

  title('ACT 5. The same file on a block volume, where encryption is a box to tick.');
  await compareVolumes(stage.server, stage.file);

  const reports = new Map([...before, ...after, ...stopped]);
  const results = inOrder([...reports.keys()]);
  showTable(results);
  showCrosswalk(results, reports);
  showCost(stage.lastReport);
  line();
  line('  The report as pages, for a browser:');
  line(`  ${page('connected')}`);
  line(`  ${page('stopped')}`);
  const problems = [...stage.problems, ...results.flatMap(({ contradictions }) => contradictions)];
  return { server: stage.server, problems };
}

const inOrder = (results: readonly Result[]): readonly Result[] =>
  results.toSorted((a, b) => a.arrangement.number.localeCompare(b.arrangement.number));

/** The state shared by the acts: the server, the file, the tenant, and anything learned from earlier orders. */
class Stage {
  server: Server;
  readonly tenant: Tenant;
  readonly problems: string[] = [];
  readonly #folder: string;
  readonly file: TourFile;
  #lastReport: Report | undefined;
  #earlierPassword: string | undefined;

  private constructor(folder: string, file: TourFile, server: Server, tenant: Tenant) {
    this.#folder = folder;
    this.file = file;
    this.server = server;
    this.tenant = tenant;
  }

  static async open(folder: string): Promise<Stage> {
    const server = await serve({ data: join(folder, 'data') });
    step(`a server in ${folder}, at ${server.endpoint}`);
    const file = newFile();
    step(`the file: ${file.bytes.length} bytes, new each time`);
    const tenant = await makeTenant({ server, file, folder, said: step });
    await lockholm('backup', 'create', join(folder, 'backup'), '--data', server.data);
    step('a backup of the server, as its operator makes it, without the seal');
    return new Stage(folder, file, server, tenant);
  }

  get lastReport(): Report {
    if (this.#lastReport === undefined) throw new Error('there was no report yet');
    return this.#lastReport;
  }

  /** Carries out an order against the arrangements, and returns each result with the current custody report. */
  async order(
    moment: string,
    arrangements: readonly Arrangement[],
  ): Promise<readonly (readonly [Result, Report])[]> {
    const order = await Order.serve({
      server: this.server,
      file: this.file,
      copyTo: join(this.#folder, `seized-${moment}`),
    });
    step('the data folder is copied, and a server started on the copy');
    this.#search(order);
    const report = await reportOf(this.server.data);
    this.#lastReport = report;
    const results: Result[] = [];
    for (const arrangement of arrangements) {
      const isInHsms = arrangement.subject === this.tenant.inStore.subject;
      const hsm = { cluster: await this.tenant.cluster(), earlierPassword: this.#earlierPassword };
      const served = await order.against(arrangement, isInHsms ? hsm : undefined);
      results.push(resultOf(arrangement, served, report));
    }
    showServed(results);
    this.#earlierPassword ??= order.storePassword(this.tenant.inStore);
    await order.end();
    return results.map((result) => [result, report] as const);
  }

  #search({ folder }: Order): void {
    const searched = searchFolder(folder.path, this.file, this.tenant.secrets, this.server);
    if (this.#lastReport === undefined) showSearch(searched);
    this.problems.push(...searched.found.map((what) => `in clear in the data folder: ${what}`));
  }

  async restart(hasConsole: boolean): Promise<void> {
    const { data } = this.server;
    await this.server.stop();
    this.server = await serve({ data, hasConsole });
    this.tenant.reconnect(this.server);
    await this.tenant.clusterReaches('HSMs that wait', ({ Hsms = [] }) =>
      Hsms.every(({ StateMessage = '' }) => /lock/i.test(StateMessage)),
    );
  }
}
