/** The operations with which a tenant secures an account after a theft of the server's seal and data. */
import { declareOperations, doc, type ResponseOf } from '../../declare-api.ts';
import { flag, listOf, oneOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name } from './common.ts';

const deletedCredential = structure(
  {
    AccessKeyId: doc(text, 'Its id.'),
    WasActive: doc(flag, 'False for an access key that was inactive, and so needs no replacement.'),
    UserName: doc(text, 'Present for the access key of an IAM user.'),
    ProxyArn: doc(text, 'Present for the credential of an XKS proxy.'),
    MachineAddress: doc(text, 'Present for the credential of an HSM machine.'),
  },
  ['UserName', 'ProxyArn', 'MachineAddress'],
);
export type DeletedCredential = ValueOf<typeof deletedCredential>;

export const theftItemKindValues = [
  'server',
  'account',
  'access-key',
  'permission',
  'key-store',
  'key',
  'bucket',
  'volume',
  'snapshot',
  'hsm-cluster',
  'hsm-key',
] as const;
const theftItemKind = oneOf(...theftItemKindValues);
export type TheftItemKind = ValueOf<typeof theftItemKind>;

export const theftItem = structure({
  Kind: doc(theftItemKind, 'What it is.'),
  Name: doc(text, 'Its id or ARN.'),
  Why: doc(text, 'How it serves the thief.'),
  Steps: doc(listOf(text), 'The commands and the work by hand that end that.'),
});
export type TheftItem = ValueOf<typeof theftItem>;

export const theftOperations = declareOperations({
  CreateRecoveryKey: {
    documentation:
      'After a theft of seal and data, creates a root access key and encrypts it to the recipient ' +
      'that custodians have confirmed. A root access key must sign the call.',
    input: structure({}),
    output: structure({
      AccessKeyId: doc(text, 'The id of the new key.'),
      EncryptedSecret: doc(text, 'Its secret, as an armored age file.'),
    }),
  },

  SecureAccount: {
    documentation:
      'After a theft of seal and data, deletes the credentials of users, XKS proxies and HSM machines that the ' +
      'thief may have, whatever their status, ends the sessions of the account, and lists the permissions ' +
      'that the thief may have added. ' +
      'A root access key from the operator or from CreateRecoveryKey must sign the call.',
    input: structure(
      {
        KeepPermissions: doc(
          name,
          'The PermissionsDigest of an earlier call. ' +
            'It confirms that those permissions are yours, and secures the account if they have not changed.',
        ),
      },
      ['KeepPermissions'],
    ),
    output: structure({
      IsSecured: doc(flag, 'Whether the permissions are confirmed.'),
      Deleted: doc(listOf(deletedCredential), 'The credentials that this call has deleted.'),
      Permissions: doc(
        listOf(theftItem),
        'What lets others into the account, or sends its data to their keys.',
      ),
      PermissionsDigest: doc(text, 'Stands for exactly these permissions.'),
      KeysToRotate: doc(
        listOf(text),
        'The ARNs of the KMS keys whose stolen material a rotation would replace.',
      ),
    }),
  },
});

export type SecureAccountResponse = ResponseOf<typeof theftOperations.SecureAccount>;
