/**
 * Carries out an order served on the provider, using the data folder, the seal, the running server and its
 * HSMs.
 */

import type { Cluster } from '@aws-sdk/client-cloudhsm-v2';
import { GetObjectCommand } from '@aws-sdk/client-s3';
import { type Arrangement, BUCKET } from '../common/arrangement.ts';
import type { Server } from '../common/server.ts';
import { assertSameFile, hashOf, type TourFile } from '../common/tour-file.ts';
import { type Clients, clientsOf } from '../tenant/clients.ts';
import { askHsm } from './ask-hsm.ts';
import { type Attempt, attempt } from './attempt.ts';
import { SeizedFolder } from './seized-folder.ts';

export interface OrderParts {
  readonly server: Server;
  readonly file: TourFile;
  /** The destination of the copy, which must not exist yet. */
  readonly copyTo: string;
}

export interface HsmTarget {
  readonly cluster: Cluster;
  readonly earlierPassword: string | undefined;
}

export class Order {
  readonly #folder: SeizedFolder;
  readonly #file: TourFile;
  readonly #clients: Clients;

  private constructor(folder: SeizedFolder, file: TourFile, clients: Clients) {
    this.#folder = folder;
    this.#file = file;
    this.#clients = clients;
  }

  /** Copies the folder of the running server. */
  static async serve({ server, file, copyTo }: OrderParts): Promise<Order> {
    return new Order(await SeizedFolder.take(server.data, copyTo), file, clientsOf(server));
  }

  async against(arrangement: Arrangement, hsm?: HsmTarget): Promise<readonly Attempt[]> {
    const { object } = arrangement;
    return [
      await this.#openWithSeal(arrangement),
      await this.#askServer(object),
      ...(hsm === undefined ? [] : await askHsm({ ...hsm, folder: this.#folder, object, file: this.#file })),
    ];
  }

  async #openWithSeal({ object, knownMaterial }: Arrangement): Promise<Attempt> {
    const opened = this.#folder.material(object);
    if (opened === undefined) return { got: [] };
    assertSameFile(await this.#folder.read(object, opened.dataKey), this.#file);
    if (knownMaterial !== undefined && hashOf(opened.bytes) !== knownMaterial)
      throw new Error(`the material of ${object} is not the one imported`);
    return { got: ['material', 'use'] };
  }

  /** Requests the file through S3, with the credentials that are in the data folder. */
  #askServer(Key: string): Promise<Attempt> {
    return attempt(async () => {
      const { Body } = await this.#clients.s3.send(new GetObjectCommand({ Bucket: BUCKET, Key }));
      assertSameFile((await Body?.transformToByteArray()) ?? new Uint8Array(), this.#file);
    });
  }

  /** Returns the password of `kmsuser`, if the folder has it. */
  storePassword({ object }: Arrangement): string | undefined {
    return this.#folder.storePassword(this.#folder.keyStore(this.#folder.inHsm(object)));
  }

  end(): void {
    this.#clients.close();
  }
}
