import { randomUUID } from 'node:crypto';
import { KEY_ID_TAG, KEY_SOURCE_TAG } from '../../../../src/base/aws/migration.ts';
import { allow, arnOf, inRegion, OTHER_REGION, type Row, row, TAG, withTag } from '../row.ts';
import type { Client, Site } from '../site.ts';

const Tags = [{ TagKey: TAG.Key, TagValue: TAG.Value }];
const Plaintext = 'c2VjcmV0';
const [SOURCE, DESTINATION] = [{ side: 'source' }, { side: 'destination' }];
const contextOf = ({ side }: typeof SOURCE) => ({ 'kms:EncryptionContext:side': side });

/**
 * Returns the request that moves a ciphertext from one key to another, and changes its encryption context.
 */
async function reEncrypt(site: Site, from: string, to: string) {
  const { CiphertextBlob } = await site.json('kms:Encrypt', {
    KeyId: from,
    Plaintext,
    EncryptionContext: SOURCE,
  });
  const contexts = { SourceEncryptionContext: SOURCE, DestinationEncryptionContext: DESTINATION };
  return ({ call }: Client) => call('kms:ReEncrypt', { CiphertextBlob, DestinationKeyId: to, ...contexts });
}

async function newAlias(site: Site) {
  const [AliasName, key] = [`alias/${site.newName()}`, await site.newKey()];
  await site.must('kms:CreateAlias', { AliasName, TargetKeyId: key });
  return { AliasName, key };
}

export const kmsRows: readonly Row[] = [
  row('kms:ReEncrypt', 'between two keys and two contexts', async (site) => {
    const [from, to] = [await site.newKey(), await site.newKey()];
    const keys = { 'kms:ReEncryptOnSameKey': 'false' };
    return {
      needs: [
        allow('kms:ReEncryptFrom', from, { ...contextOf(SOURCE), ...keys }),
        allow('kms:ReEncryptTo', to, { ...contextOf(DESTINATION), ...keys }),
      ],
      send: await reEncrypt(site, from, to),
    };
  }),
  row('kms:ReEncrypt', 'between two contexts of one key', async (site) => {
    const key = await site.newKey();
    return {
      needs: [
        allow('kms:ReEncryptFrom', key, contextOf(SOURCE)),
        allow('kms:ReEncryptTo', key, contextOf(DESTINATION)),
      ],
      send: await reEncrypt(site, key, key),
    };
  }),
  row('kms:ReEncrypt', 'with grants', async (site) => {
    const [from, to] = [await site.newKey(), await site.newKey()];
    return {
      needs: [
        { ...allow('kms:ReEncryptFrom', from, SOURCE), givenBy: 'grant' },
        { ...allow('kms:ReEncryptTo', to, DESTINATION), givenBy: 'grant' },
      ],
      send: await reEncrypt(site, from, to),
    };
  }),
  row('kms:ReEncrypt', 'between two algorithms', async (site) => {
    const [from, to] = [
      await site.newKey(),
      await site.newKey({ KeySpec: 'RSA_2048', KeyUsage: 'ENCRYPT_DECRYPT' }),
    ];
    const { CiphertextBlob } = await site.json('kms:Encrypt', { KeyId: from, Plaintext });
    const algorithm = 'RSAES_OAEP_SHA_256';
    return {
      needs: [
        allow('kms:ReEncryptFrom', from, { 'kms:EncryptionAlgorithm': 'SYMMETRIC_DEFAULT' }),
        allow('kms:ReEncryptTo', to, { 'kms:EncryptionAlgorithm': algorithm }),
      ],
      send: ({ call }) =>
        call('kms:ReEncrypt', {
          CiphertextBlob,
          DestinationKeyId: to,
          DestinationEncryptionAlgorithm: algorithm,
        }),
    };
  }),
  row('kms:CreateKey', 'with tags', () => ({
    needs: [allow('kms:CreateKey', '*', withTag), allow('kms:TagResource', arnOf('kms', 'key/*'), withTag)],
    send: ({ call }) => call('kms:CreateKey', { Tags, BypassPolicyLockoutSafetyCheck: true }),
  })),
  row('kms:CreateKey', 'with the id of a migrated key', () => {
    const id = randomUUID();
    const key = arnOf('kms', `key/${id}`);
    const migration = [
      { TagKey: KEY_ID_TAG, TagValue: id },
      { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
    ];
    return {
      needs: [
        allow('kms:CreateKey', '*'),
        allow('kms:TagResource', key, withTag),
        allow('lockholm:ChooseKeyId', key),
      ],
      send: ({ call }) =>
        call('kms:CreateKey', { Tags: [...Tags, ...migration], BypassPolicyLockoutSafetyCheck: true }),
    };
  }),
  row('kms:CreateAlias', 'on the alias and the key', async (site) => {
    const [AliasName, key] = [`alias/${site.newName()}`, await site.newKey()];
    return {
      needs: [arnOf('kms', AliasName), key].map((arn) => allow('kms:CreateAlias', arn)),
      send: ({ call }) => call('kms:CreateAlias', { AliasName, TargetKeyId: key }),
    };
  }),
  row('kms:UpdateAlias', 'on the alias and both keys', async (site) => {
    const [{ AliasName, key }, next] = [await newAlias(site), await site.newKey()];
    return {
      needs: [arnOf('kms', AliasName), key, next].map((arn) => allow('kms:UpdateAlias', arn)),
      send: ({ call }) => call('kms:UpdateAlias', { AliasName, TargetKeyId: next }),
    };
  }),
  row('kms:DeleteAlias', 'on the alias and the key', async (site) => {
    const { AliasName, key } = await newAlias(site);
    return {
      needs: [arnOf('kms', AliasName), key].map((arn) => allow('kms:DeleteAlias', arn)),
      send: ({ call }) => call('kms:DeleteAlias', { AliasName }),
    };
  }),
  row('kms:ReplicateKey', 'with tags', async (site) => {
    const KeyId = await site.newKey({ MultiRegion: true });
    return {
      needs: [
        allow('kms:ReplicateKey', KeyId, { 'kms:ReplicaRegion': OTHER_REGION }),
        allow('kms:CreateKey', '*', inRegion(OTHER_REGION)),
        allow('kms:TagResource', KeyId.replace('us-east-1', OTHER_REGION), {
          ...withTag,
          ...inRegion(OTHER_REGION),
        }),
      ],
      send: ({ call }) =>
        call('kms:ReplicateKey', {
          KeyId,
          ReplicaRegion: OTHER_REGION,
          Tags,
          BypassPolicyLockoutSafetyCheck: true,
        }),
    };
  }),
  row('kms:UpdatePrimaryRegion', 'on both keys', async (site) => {
    const KeyId = await site.newKey({ MultiRegion: true });
    const { ReplicaKeyMetadata } = await site.json('kms:ReplicateKey', {
      KeyId,
      ReplicaRegion: OTHER_REGION,
    });
    return {
      needs: [
        allow('kms:UpdatePrimaryRegion', KeyId, inRegion('us-east-1')),
        allow('kms:UpdatePrimaryRegion', ReplicaKeyMetadata.Arn, inRegion(OTHER_REGION)),
      ],
      send: ({ call }) => call('kms:UpdatePrimaryRegion', { KeyId, PrimaryRegion: OTHER_REGION }),
    };
  }),
];
