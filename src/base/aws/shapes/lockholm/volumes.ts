/** The operations that give out and revoke the credentials for a volume's NBD connection. */
import { declareOperations, doc, integer } from '../../declare-api.ts';
import { flag, structure, text } from '../../operator-shapes.ts';

const connectionName = { ...text, max: 255 };
const preSharedKey = { ...text, sensitive: true };
const connectionHolder = { ...text, max: 2048 };

export const volumeOperations = declareOperations({
  GetVolumeConnection: {
    documentation:
      'Returns the NBD address and TLS pre-shared key of an attached volume. ' +
      'Each access key or session gets a key of its own. It needs the permissions of AttachVolume too.',
    input: structure(
      {
        VolumeId: doc(connectionName, 'The id of an attached volume.'),
        Replaces: doc(
          connectionName,
          'The Identity of the key that the client has used so far. ' +
            'The call fails with IncorrectState if that key was revoked, or belongs to an earlier attachment.',
        ),
      },
      ['Replaces'],
    ),
    output: structure(
      {
        Host: doc(connectionName, 'If it is absent, use the host of the endpoint.'),
        Port: integer,
        ExportName: doc(connectionName, 'The name of the NBD export.'),
        Identity: doc(connectionName, 'The user name for TLS. Each key has its own.'),
        PreSharedKey: doc(
          preSharedKey,
          'In hexadecimal. It works while the caller’s credential does and has access, until it is revoked or the volume is detached.',
        ),
        Replaces: doc(connectionName, 'The value from the request, which confirms that it was checked.'),
      },
      ['Host', 'Replaces'],
    ),
  },

  RevokeVolumeConnection: {
    documentation:
      'Ends the pre-shared keys and the connections of one user or role. The others stay connected.',
    input: structure({
      VolumeId: doc(connectionName, 'The id of an attached volume.'),
      Principal: doc(
        connectionHolder,
        'The ARN of the user or role. The keys that it obtained through other roles end too.',
      ),
    }),
    output: structure({
      Pending: doc(flag, 'Whether the volume host has yet to confirm it. The server keeps trying.'),
    }),
  },
});
