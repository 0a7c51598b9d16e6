/** Decrypts one item, such as an object or a volume, for an approved legal order, and audits the read. */

import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import type { GivenCiphertext } from '@lockholm/kms';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import { DataKeys } from '@lockholm/platform/service/data-keys';
import { ItemGone, ItemWithheld } from '@lockholm/platform/service/disclosure';
import { callerOf, orderEvent } from './events.ts';
import { recordRead } from './notice.ts';
import type { OrderParts } from './parts.ts';
import type { ListedItem, Order, OrderItem } from './records.ts';
import { findResource } from './scope.ts';

type Decrypt = (ciphertext: GivenCiphertext) => Promise<Uint8Array>;

/**
 * Yields the item's plaintext in at least one chunk. No chunk is yielded before the read is in the audit log.
 * @throws ItemWithheld if the item cannot be provided.
 */
export async function* readItem(
  parts: OrderParts,
  order: Order,
  { id, value: { listed } }: Stored<OrderItem>,
): AsyncGenerator<Uint8Array> {
  // Withhold an item that was listed as withheld, even if its key is usable again, because the approval was
  // for that list.
  if (listed.withheld) throw new ItemWithheld(listed.withheld);
  const keys = new Set<string>();
  const decrypt: Decrypt = async (ciphertext) => {
    const { plaintext, keyArn } = await parts.keys.decrypt(order.terms.account, ciphertext);
    keys.add(keyArn);
    await parts.journal.append(orderEvent(parts, order, 'OrderKeyUsed', {}, { resources: [keyArn] }));
    return plaintext;
  };
  // Starts at -1, so that the read is recorded even if it uses no key. It is recorded again after each new
  // key.
  let recordedKeys = -1;
  for await (const chunk of chunksOf(parts, order, listed, decrypt)) {
    if (recordedKeys < keys.size)
      await recordRead(parts, order.terms.id, id, { time: parts.clock.now(), keys: [...keys] });
    recordedKeys = keys.size;
    yield chunk;
  }
}

async function* chunksOf(
  parts: OrderParts,
  { terms }: Order,
  item: ListedItem,
  decrypt: Decrypt,
): AsyncGenerator<Uint8Array> {
  if (item.ciphertext) return yield await decrypt(item.ciphertext);
  const { resource, region } = item;
  const found = await findResource(parts, resource, { account: terms.account, region });
  if (found === undefined || 'withheld' in found.disclosure) throw new ItemGone();
  const access = { dataKeys: dataKeysOf(decrypt), call: { caller: callerOf(terms.id), region } };
  yield* found.disclosure.read(found.row, item, access, found.started);
  if (item.size === 0) yield new Uint8Array();
}

/** Returns the interface through which services get data keys. It can only decrypt them, with `decrypt`. */
export const dataKeysOf = (decrypt: Decrypt): DataKeys =>
  new DataKeys(async (operation, _call, input) => {
    if (operation !== 'Decrypt') throw new TypeError('an order can only decrypt');
    const Plaintext = await decrypt({
      KeyId: input.KeyId as string,
      CiphertextBlob: Buffer.from(input.CiphertextBlob as Uint8Array).toString('base64'),
      EncryptionContext: input.EncryptionContext as EncryptionContext,
    });
    return { Plaintext };
  });
