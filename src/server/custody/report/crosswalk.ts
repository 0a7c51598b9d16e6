/** Common key arrangements: the popular claim about each, AWS's statement, and what is true of Lockholm. */
import type { ArrangementName } from '../model/report.ts';

export interface CrosswalkRow {
  readonly arrangement: ArrangementName;
  readonly commonlySaid: string;
  readonly awsStates: string;
  readonly here: string;
  readonly why: string;
}

/** Worked cases 1, 2, 3, 4, 6 and 9. */
export const crosswalk: readonly CrosswalkRow[] = [
  {
    arrangement: 'default key',
    commonlySaid: 'Ticking the box is encryption at rest; an order to the provider opens it.',
    awsStates:
      'Nobody, operators of the service included, can export or view key material; the service uses the key for authorised callers.',
    here: 'Whoever runs the server can read it, and nobody would notice.',
    why: 'The default S3 key or the managed key is in the server’s memory, and the seal lies with the operator. There is no hardware that keeps root out.',
  },
  {
    arrangement: 'customer managed key',
    commonlySaid:
      'The customer controls the key by its policy; an order to the provider reaches it all the same.',
    awsStates:
      'The key policy decides who uses the key. There is no path by which anybody, operators of the service included, could export it.',
    here: 'Whoever runs the server can read it. So can its staff; staff confined to the lockholm command can still use the key, with a quorum if there are custodians.',
    why: 'A policy binds callers, not whoever runs the machine.',
  },
  {
    arrangement: 'imported key',
    commonlySaid: 'Bring your own key, and it is yours.',
    awsStates:
      'The customer keeps a copy, sets an expiry and deletes at once; while it is imported the service uses it as its own.',
    here: 'Whoever runs the server can read it while the key is imported. After its deletion the answers assume that only you have the original.',
    why: 'Importing adds a holder and removes none.',
  },
  {
    arrangement: 'custom key store',
    commonlySaid: 'Never usable for a government.',
    awsStates:
      'The material is in the customer’s HSMs, not extractable; KMS uses it while the store is connected, the customer can disconnect.',
    here: 'While the store is connected, whoever runs the server can have the data decrypted. It can take the key as well if the HSMs run on its machine; if they run on yours, only together with you.',
    why: 'Whoever runs the server can call the HSMs as the tenant would. A virtual HSM on the operator’s machine is memory that its root reads.',
  },
  {
    arrangement: 'external key store',
    commonlySaid: 'The key stays at home, so the provider cannot read the data.',
    awsStates:
      'The external key never leaves the customer’s key manager; KMS calls its proxy for each use, and the customer can revoke that access.',
    here: 'Whoever runs the server can have the data decrypted for as long as the proxy allows it, and keeps what it has read.',
    why: 'The server has the credential of the proxy, and sees every data key. The proxy can log and refuse its calls, but cannot tell who is behind them.',
  },
  {
    arrangement: 'HSM key exported to KMS',
    commonlySaid: 'A key made in an HSM is as safe as one kept there, for a few hours’ fee.',
    awsStates: 'KMS has no path to export material; imported material can be deleted at once.',
    here: 'Whoever runs the server can read it. The HSM’s backup opens only together with you.',
    why: 'The cheap way gives up exactly what the HSM was bought for: the material is in KMS.',
  },
  {
    arrangement: 'HSM cluster used directly',
    commonlySaid: 'Out of reach under any circumstances.',
    awsStates:
      'The customer’s own officers make the users of the HSMs and their keys; the provider runs the hardware.',
    here: 'On the operator’s machine, whoever runs it can read it while the HSMs run unlocked, and only together with you once they are stopped. On your machine: only together with you.',
    why: 'A virtual HSM is memory of the machine that it runs on. No hardware keeps its root out.',
  },
  {
    arrangement: 'key sent by clients',
    commonlySaid: 'SSE-C: the provider never has the key.',
    awsStates:
      'The key is used for one request and then removed from memory. Only a salted hash stays, to check later requests.',
    here: 'Whoever runs the server can take the key from a request, and read every object under it from then on.',
    why: 'The key comes in clear with each request. Only a thief of the machine finds nothing that opens the objects.',
  },
];
