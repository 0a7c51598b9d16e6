/** KMS keys as resources of the tagging API. */
import type { Call } from '../../core/call.ts';
import { parseKeyId } from '../../core/ids.ts';
import { arnOf, type KeyRecord } from '../kms/key.ts';
import type { Kms } from '../kms/kms.ts';
import type { ResourceSource, Tags } from './tagging.ts';

/** Calls an operation of KMS as the caller. Rejects with ServiceError. */
export type InvokeKms = (
  operation: 'TagResource' | 'UntagResource',
  call: Call,
  input: Readonly<Record<string, unknown>>,
) => Promise<unknown>;

const ARN = /^arn:aws:kms:([^:]*):([^:]*):key\/([^:]*)$/;

const tagsOf = ({ tags }: KeyRecord): Tags =>
  Object.fromEntries(tags.map(({ TagKey, TagValue }) => [TagKey, TagValue]));

/** Creates the source of keys. It reads tags from the store, and changes them through KMS, which authorises that. */
export const keySource = ({ keys }: Pick<Kms, 'keys'>, invoke: InvokeKms): ResourceSource => ({
  type: 'kms:key',
  async list(accountRegion, after, limit) {
    const found = await keys.list(accountRegion, after, limit);
    return found.map(({ value }) => ({ id: value.id, arn: arnOf(value), tags: tagsOf(value) }));
  },
  named(arn) {
    const [, region, account, name = ''] = ARN.exec(arn) ?? [];
    if (region === undefined) return undefined;
    return {
      async find(accountRegion) {
        const id = parseKeyId(name);
        const isThere =
          id !== undefined && region === accountRegion.region && account === accountRegion.account;
        const key = isThere ? await keys.get(accountRegion, id) : undefined;
        return key && { arn, tags: tagsOf(key.value) };
      },
      async tag(call, tags) {
        const Tags = Object.entries(tags).map(([TagKey, TagValue]) => ({ TagKey, TagValue }));
        await invoke('TagResource', call, { KeyId: arn, Tags });
      },
      async untag(call, TagKeys) {
        await invoke('UntagResource', call, { KeyId: arn, TagKeys });
      },
    };
  },
});
