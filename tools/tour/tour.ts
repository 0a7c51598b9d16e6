/** Runs the whole tour and returns the provider's server, with a description of each unexpected result. */

import { join } from 'node:path';
import type { CompareEncryptionResponse } from '../../src/base/aws/shapes/lockholm.ts';
import type { Arrangement } from './common/arrangement.ts';
import { line, paragraph, step, title } from './common/screen.ts';
import { lockholm, type Server } from './common/server.ts';
import { newFile, type TourFile } from './common/tour-file.ts';
import { askBucket } from './order/ask-bucket.ts';
import { Order } from './order/order.ts';
import { searchFolder } from './order/search-folder.ts';
import { followWarrant } from './order/warrant.ts';
import { demonstrateSeizure } from './seizure.ts';
import { startOwnServer, startProvider, startProviderWithOwnHsms } from './set-ups.ts';
import { storeAtProvider, storeInOwnHsms, storeOnOwnServer, type Tenant } from './tenant/tenant.ts';
import { levelContradictions, type Result, resultOf } from './verdict/check.ts';
import { reportOf, writePage } from './verdict/reports.ts';
import { showComparison, showObtained } from './verdict/show.ts';

export interface TourOptions {
  /** The temporary working folder. */
  readonly folder: string;
  /** The folder for the HTML report, which outlives the tour. */
  readonly pages: string;
  readonly hasConsole: boolean;
}

export async function tour({ folder, pages, hasConsole }: TourOptions) {
  paragraph(
    'Who can read your data without your cooperation? In this demo, you are a German customer of a US provider, and store one file under each of eight encryption options.',
  );
  const file = newFile();
  const server = await startProvider(folder, hasConsole);
  step(`the provider's server runs at ${server.endpoint}`);
  const tenant = await storeAtProvider({ server, file, folder });
  const withOwnHsms = await startProviderWithOwnHsms(folder);
  const holder = await storeInOwnHsms({ server: withOwnHsms, file, folder });
  const own = await startOwnServer(folder, server);
  const inBucket = await storeOnOwnServer({ server: own, file, folder });
  const options: CompareEncryptionResponse = JSON.parse(
    await lockholm('custody', 'compare', '--json', '--data', server.data),
  );

  const orders = new Orders(folder, file, options);
  await orders.serve(server, tenant, tenant.arrangements);
  await orders.serve(withOwnHsms, holder, [holder.inStore]);
  await holder.disconnectStore();
  await orders.serve(withOwnHsms, holder, [{ ...holder.inStore, option: 'own-hsms-disconnected' }]);
  await orders.serveOnBucket(server, own, inBucket);
  await Promise.all([withOwnHsms.stop(), own.stop()]);

  title(
    'A US court orders the provider to hand over the file. First, the provider follows its procedure for legal orders:',
  );
  await followWarrant({ server, tenant, file, folder });
  title(
    'That procedure restricts only staff. Next, the provider bypasses it, and uses the disk, the seal and the running server. It obtains:',
  );
  showObtained(orders.results);
  title(
    'Who can read the file without your cooperation? These are the answers of `lockholm custody compare`:',
  );
  showComparison(options);
  paragraph('A search warrant needs no cooperation. German police seize a server on your own premises:');
  const ofSeizure = await demonstrateSeizure(folder, file);
  line();
  const page = join(pages, 'custody.html');
  await writePage(server.data, page);
  line(`The full report, for a browser: ${page}`);
  return {
    server,
    problems: [
      ...ofSeizure,
      ...orders.problems,
      ...orders.results.flatMap(({ contradictions }) => contradictions),
    ],
  };
}

/** Carries out orders, and compares what each obtains with the custody report of that moment. */
class Orders {
  readonly results: Result[] = [];
  readonly problems: string[] = [];
  readonly #folder: string;
  readonly #file: TourFile;
  readonly #options: CompareEncryptionResponse;
  /** The password of each key store that an earlier order found. */
  readonly #passwords = new Map<Tenant, string | undefined>();

  constructor(folder: string, file: TourFile, options: CompareEncryptionResponse) {
    this.#folder = folder;
    this.#file = file;
    this.#options = options;
  }

  async serve(server: Server, tenant: Tenant, arrangements: readonly Arrangement[]): Promise<void> {
    const copyTo = join(this.#folder, `seized-${this.results.length}`);
    const order = await Order.serve({ server, file: this.#file, copyTo });
    const found = searchFolder(copyTo, this.#file, tenant.secrets, server);
    this.problems.push(...found.map((what) => `in clear in the data folder: ${what}`));
    const report = await reportOf(server.data);
    const hsm = { cluster: await tenant.cluster(), earlierPassword: this.#passwords.get(tenant) };
    for (const arrangement of arrangements) {
      const attempts = await order.against(
        arrangement,
        arrangement.subject === tenant.inStore.subject ? hsm : undefined,
      );
      this.results.push(resultOf(arrangement, attempts, report));
      this.problems.push(...levelContradictions(arrangement, report, this.#options));
    }
    this.#passwords.set(tenant, order.storePassword(tenant.inStore));
    order.end();
  }

  /** The provider has nothing of the customer's own server but the bucket. */
  async serveOnBucket(provider: Server, own: Server, arrangement: Arrangement): Promise<void> {
    const use = (await askBucket(provider, this.#file)).got.length > 0;
    const contradictions = use ? ['the file is in clear in the provider’s bucket'] : [];
    this.results.push({ arrangement, obtained: { material: false, use }, contradictions });
    this.problems.push(...levelContradictions(arrangement, await reportOf(own.data), this.#options));
  }
}
