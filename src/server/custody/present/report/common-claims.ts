/**
 * A table in the custody report that compares three views of each encryption option ("arrangement"): the
 * common claim about it, AWS's statement, and what is true in Lockholm.
 */

import type { ArrangementName } from '../../evaluate/results.ts';

export interface CrosswalkRow {
  readonly arrangement: ArrangementName;
  readonly commonlySaid: string;
  readonly awsStates: string;
  readonly here: string;
  readonly why: string;
}

export const crosswalk: readonly CrosswalkRow[] = [
  {
    arrangement: 'default key',
    commonlySaid:
      'Default encryption protects data at rest, but the provider can decrypt the data under a legal order.',
    awsStates:
      'No one, including AWS operators, can export or view key material. The service uses the key for authorized callers.',
    here: 'The server’s operator can read the data without being detected.',
    why: 'The default S3 key or the managed key is in the server’s memory, and the operator controls the seal. No hardware protects the key from root.',
  },
  {
    arrangement: 'customer managed key',
    commonlySaid:
      'The customer controls the key through its key policy, but a legal order to the provider still applies to the key.',
    awsStates:
      'The key policy decides who uses the key. No one, including AWS operators, can export the key.',
    here: 'The server’s operator and its staff can read the data. Staff who are restricted to the lockholm command can still use the key, but need approvals if the server has custodians.',
    why: 'A key policy restricts API callers. It does not restrict the people who run the machine.',
  },
  {
    arrangement: 'imported key',
    commonlySaid: 'If you bring your own key (BYOK), only you control it.',
    awsStates:
      'The customer keeps a copy, can set an expiry date, and can delete the key material immediately. While the material is imported, KMS uses it like any other key.',
    here: 'The server’s operator can read the data while the key is imported. After the key material is deleted, the answers assume that only you have the original.',
    why: 'Importing a key gives the server a copy of it.',
  },
  {
    arrangement: 'custom key store',
    commonlySaid: 'A government can never use a key in a custom key store.',
    awsStates:
      'The key material is in the customer’s HSMs, and is not extractable. KMS uses it while the key store is connected, and the customer can disconnect the key store.',
    here: 'While the key store is connected, the server’s operator can decrypt the data. If the HSMs run on the operator’s machine, the operator can also obtain the key. If they run on your machine, obtaining the key requires your cooperation.',
    why: 'The operator can send the HSMs the same requests as you. A software HSM keeps its keys in memory, which root on its machine can read.',
  },
  {
    arrangement: 'external key store',
    commonlySaid: 'The key stays on your premises, so the provider cannot read the data.',
    awsStates:
      'The external key never leaves the customer’s key manager; KMS calls its proxy for each use, and the customer can revoke that access.',
    here: 'The server’s operator can decrypt the data for as long as the proxy allows it, and keeps what it has read.',
    why: 'The server has the credential of the proxy, and sees every data key. The proxy can log and refuse its calls, but cannot tell who is behind them.',
  },
  {
    arrangement: 'HSM key exported to KMS',
    commonlySaid:
      'A key that was generated in an HSM is as safe as a key that stays there, and costs only a few hours of HSM time.',
    awsStates:
      'KMS has no means of exporting key material. Imported key material can be deleted immediately.',
    here: 'The server’s operator can read the data. Decrypting the HSM’s backup requires your cooperation.',
    why: 'The export removes the protection of the HSM, because the key material is then in KMS.',
  },
  {
    arrangement: 'HSM cluster used directly',
    commonlySaid: 'No one else can access keys in an HSM, under any circumstances.',
    awsStates: 'The customer’s own administrators create the HSM users and keys. AWS runs the hardware.',
    here: 'If the HSMs are on the operator’s machine, the operator can read the data while they are unlocked, and needs your cooperation once they are stopped. If the HSMs are on your machine, the operator needs your cooperation.',
    why: 'A software HSM keeps its keys in the memory of its machine. No hardware protects them from root.',
  },
  {
    arrangement: 'key sent by clients',
    commonlySaid: 'With SSE-C, the provider never has the key.',
    awsStates:
      'The key is used for one request and then removed from memory. Only a salted hash stays, to check later requests.',
    here: 'The server’s operator can copy the key from a request, and read every object under it from then on.',
    why: 'The server receives the unencrypted key with each request. SSE-C protects the objects only if the machine is stolen, because the key is not stored.',
  },
];
