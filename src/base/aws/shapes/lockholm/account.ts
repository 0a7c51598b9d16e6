/** The operations on an account's own settings and limits. */
import { declareOperations, doc, integer, timestamp } from '../../declare-api.ts';
import { count, flag, structure, text } from '../../operator-shapes.ts';
import { jurisdictionNames } from './common.ts';

const accountJurisdictions = structure({ Jurisdictions: jurisdictionNames });
const ageRecipient = { ...text, max: 2048 };
const announcedRecipient = structure({ Recipient: ageRecipient, Effective: timestamp });

export const accountOperations = declareOperations({
  GetAccountJurisdiction: {
    documentation: 'Returns the codes of the jurisdictions that the account has declared for itself.',
    input: structure({}),
    output: accountJurisdictions,
  },

  PutAccountJurisdiction: {
    documentation:
      'Declares the jurisdictions that the account is under: countries, EU or EEA, by code or name. ' +
      'An empty list removes them.',
    input: structure({ Jurisdictions: jurisdictionNames }),
    output: accountJurisdictions,
  },

  GetAccountUsage: {
    documentation: 'Returns what the account holds in all Regions, and its limits.',
    input: structure({}),
    output: structure(
      {
        Bytes: doc(count, 'The sum of the next three, which counts towards Limit.'),
        RowBytes: doc(count, 'Keys, policies, tags and all other records.'),
        ContentBytes: doc(count, 'Objects, and the backups and audit logs of HSMs.'),
        VolumeBytes: doc(count, 'The provisioned size of volumes and snapshots.'),
        Limit: doc(count, 'Absent if the account has no limit, or the default share.'),
        HasDefaultShare: doc(flag, "Whether the limit depends on the server's free space."),
        Hsms: integer,
        HsmLimit: doc(integer, 'Absent if there is none.'),
      },
      ['Limit', 'HsmLimit'],
    ),
  },

  GetRootRecipient: {
    documentation:
      'Returns the age recipient to which a server with custodians encrypts your new root access keys.',
    input: structure({}),
    output: structure({ Recipient: ageRecipient, Announced: announcedRecipient }, ['Recipient', 'Announced']),
  },

  PutRootRecipient: {
    documentation:
      'Sets the age recipient, or removes it if none is given. ' +
      'Cancels a replacement that the operator has announced.',
    input: structure({ Recipient: ageRecipient }, ['Recipient']),
    output: null,
  },
});
