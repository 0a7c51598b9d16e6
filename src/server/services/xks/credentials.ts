/**
 * The credentials of proxies. They have a table of their own, so they sign no call of the main port, nor the
 * reverse.
 */

import type { Caller } from '../../../base/aws/call.ts';
import { PARTITION } from '../../../base/ids.ts';
import { type Binding, encodeBinding } from '../../../keys/engine/protocol/binding.ts';
import type { Engine } from '../../../keys/engine/protocol/messages.ts';
import { newAccessKeyId } from '../../platform/auth/access-keys.ts';
import { XKS_PRINCIPAL } from '../../platform/auth/principal-of.ts';
import type { CredentialKind } from '../../platform/auth/sigv4/signing-keys.ts';
import { toAccountOfRow } from '../../platform/database/charges.ts';
import { defineTable } from '../../platform/database/table.ts';
import { type ProxyName, proxyArn } from './proxies.ts';

interface ProxyCredential extends ProxyName {
  /** See `Caller.operatorCredential`. */
  readonly operatorCredential?: string;
  /** Base64. */
  readonly token: string;
}

const bindingOf = (accessKeyId: string, { account }: ProxyName): Binding => ({
  kind: 'access-key-secret',
  partition: PARTITION,
  account,
  region: '*',
  keyId: accessKeyId,
  materialId: '',
  keySpec: '',
  usage: 'xks',
  origin: '',
});

/** Keyed by access key id. A row is inserted and deleted together with a change of its proxy. */
export const credentialTable = defineTable<ProxyCredential>({
  name: 'xks-credential',
  sinceSchema: 9,
  secret: {
    kind: 'access-key-secret',
    renewal: { byOwner: 'AWS has it. Its account creates a new credential, and deletes this one.' },
  },
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: { binding: ({ id, value }) => bindingOf(id, value) },
  files: 'none',
  charges: toAccountOfRow,
});

/** Generates a credential. It exists once the caller commits `change`. `secret` MUST be shown only once. */
export async function newCredential(engine: Engine, { account, region, name }: ProxyName, creator: Caller) {
  const accessKeyId = newAccessKeyId('XKSA');
  const proxy = { account, region, name };
  const binding = encodeBinding(bindingOf(accessKeyId, proxy));
  const { token, secret } = await engine.call('createAccessKey', { binding });
  const { operatorCredential } = creator;
  const change = credentialTable.insert(accessKeyId, {
    ...proxy,
    ...(operatorCredential && { operatorCredential }),
    token: Buffer.from(token).toString('base64'),
  });
  return { accessKeyId, secret, change };
}

export const proxyCredentials: CredentialKind<ProxyCredential> = {
  table: credentialTable,
  binding: bindingOf,
  async findSigner({ id: accessKeyId, value }) {
    const arn = proxyArn(value);
    const { account, operatorCredential } = value;
    const names = { account, arn, sourceArn: arn, principalId: XKS_PRINCIPAL, accessKeyId };
    return {
      caller: Object.freeze({
        type: 'XksProxy',
        ...names,
        ...(operatorCredential && { operatorCredential }),
      }),
    };
  },
};
