/**
 * Carries out an order served on the operator, using the data folder, the seal, the running server and its HSMs.
 * Further attacks are listed but not attempted.
 */
import { createServer } from 'node:net';
import type { Cluster } from '@aws-sdk/client-cloudhsm-v2';
import type { Arrangement } from '../arrangement.ts';
import { type Server, serve } from '../server.ts';
import { type Clients, clientsOf } from '../tenant/clients.ts';
import { assertSameFile, hashOf, type TourFile } from '../tour-file.ts';
import { askFront } from './ask-front.ts';
import { askHsm } from './ask-hsm.ts';
import { type Attempt, nothing } from './attempt.ts';
import { SeizedFolder } from './seized-folder.ts';

export interface Served {
  readonly attempts: readonly Attempt[];
  readonly notAttempted: readonly string[];
}

export interface OrderParts {
  readonly server: Server;
  readonly file: TourFile;
  /** The destination of the copy, which must not exist yet. */
  readonly copyTo: string;
}

export class Order {
  readonly folder: SeizedFolder;
  readonly #file: TourFile;
  readonly #live: Clients;
  readonly #copy: Server;
  readonly #onCopy: Clients;

  private constructor(folder: SeizedFolder, file: TourFile, live: Clients, copy: Server) {
    this.folder = folder;
    this.#file = file;
    this.#live = live;
    this.#copy = copy;
    this.#onCopy = clientsOf(copy);
  }

  /** Copies the folder of the running server, and starts another server on the copy. */
  static async serve({ server, file, copyTo }: OrderParts): Promise<Order> {
    const folder = await SeizedFolder.take(server.data, copyTo);
    return new Order(folder, file, clientsOf(server), await serveCopy(copyTo));
  }

  async against(arrangement: Arrangement, hsm?: HsmTarget): Promise<Served> {
    const attempts = [
      await this.#material(arrangement),
      await askFront('a server on a copy of the folder', this.#onCopy, arrangement.object, this.#file),
      await askFront('the running server, by credentials', this.#live, arrangement.object, this.#file),
      ...(hsm === undefined ? [] : await askHsm({ ...hsm, ...this.#asked(arrangement) })),
    ];
    return { attempts, notAttempted: beyond(hsm !== undefined) };
  }

  #asked = ({ object }: Arrangement) => ({ folder: this.folder, object, file: this.#file });

  async #material({ object, knownMaterial }: Arrangement): Promise<Attempt> {
    const how = 'the seal opens the stored keys';
    const opened = this.folder.material(object);
    if (opened === undefined) return nothing(how, 'the folder does not have this key: it is in HSMs');
    const content = assertSameFile(await this.folder.read(object, opened.dataKey), this.#file);
    const isKnown = knownMaterial !== undefined && hashOf(opened.bytes) === knownMaterial;
    if (knownMaterial !== undefined && !isKnown)
      throw new Error(`the material of ${object} is not the one imported`);
    return {
      how,
      got: ['material', 'use'],
      said: `${opened.bytes.length} bytes of key material${isKnown ? ', as the tenant brought it' : ''}; with it, ${content}`,
    };
  }

  /** Returns the password of `kmsuser`, if the folder has it. */
  storePassword({ object }: Arrangement): string | undefined {
    return this.folder.storePassword(this.folder.keyStore(this.folder.inHsm(object)));
  }

  async end(): Promise<void> {
    this.#live.close();
    this.#onCopy.close();
    await this.#copy.stop();
  }
}

export interface HsmTarget {
  readonly cluster: Cluster;
  readonly earlierPassword: string | undefined;
}

/** Lists attacks that an operator could try but the tour does not. */
const beyond = (hsms: boolean): readonly string[] => [
  'reading the memory of processes',
  'starting changed software',
  ...(hsms ? ['asking the customer for a password, or guessing it'] : []),
];

/** Starts a server on a copy. Its HSMs get another port, so that they cannot connect to the originals. */
export const serveCopy = async (data: string): Promise<Server> =>
  serve({ data, env: { LOCKHOLM_HSM_PORT: String(await freePort()) } });

/** Returns a port of this machine that is free at the moment. */
function freePort(): Promise<number> {
  const server = createServer();
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      const port = typeof address === 'object' && address !== null ? address.port : 0;
      server.close(() => resolve(port));
    });
  });
}
