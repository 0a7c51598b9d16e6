/** The operations on a tenant's HSM machines, and those that recover from the loss of an HSM. */
import { declareOperations, doc, integer, type RequestOf, timestamp } from '../../declare-api.ts';
import { flag, listOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { hostName, jurisdictionNames } from './common.ts';

const machineHostId = { ...text, min: 32, max: 64, sensitive: true };
const machineAddress = { ...text, min: 1, max: 45 };
const machinePort = { ...integer, min: 1024, max: 65471 };
const machineKey = { ...text, min: 64, max: 64, pattern: '^[0-9a-f]+$', sensitive: true };
const machineZone = { ...text, max: 40, pattern: '^[a-z-]+[0-9]+[a-z]$' };
const machineZones = { ...listOf(machineZone), max: 16 };
const machineId = { ...text, min: 1, max: 64, pattern: '^[0-9a-z_]+$' };
const hsmResourceId = { ...text, max: 32, pattern: '^[a-z]+-[2-7a-zA-Z]{11,16}$' };

const machineCluster = structure(
  {
    Region: text,
    ClusterId: hsmResourceId,
    HsmIds: doc(listOf(hsmResourceId), 'Its HSMs on the machine that are not marked as lost.'),
    SecretsProblem: doc(text, 'Why a restore would lack the secrets of the cluster, and what to do.'),
    HsmProblem: doc(
      structure({ Message: text, IsReverted: flag, IsOutage: flag }),
      'Present if one of those HSMs is reverted or not active. IsOutage means that the keys of the cluster ' +
        'cannot be used, although their owner has not disconnected its key store.',
    ),
  },
  ['SecretsProblem', 'HsmProblem'],
);
export type MachineCluster = ValueOf<typeof machineCluster>;

const hsmMachine = structure(
  {
    MachineId: machineId,
    Address: machineAddress,
    Port: machinePort,
    Zones: machineZones,
    AddedBy: text,
    Added: timestamp,
    OnServer: flag,
    Connected: flag,
    Problem: text,
    Provider: doc(
      hostName,
      'Who rents it out or houses it, or nobody. Absent unless that is declared for its present address.',
    ),
    MarkedLost: timestamp,
    Clusters: doc(listOf(machineCluster), 'The clusters that have an HSM there, or had one that was lost.'),
  },
  ['Problem', 'Provider', 'MarkedLost', 'Clusters'],
);
export type HsmMachine = ValueOf<typeof hsmMachine>;

const hsmImageOffset = { ...integer, min: 0 };

const hsmBackupMembers = {
  BackupId: hsmResourceId,
  Created: timestamp,
  Target: doc(
    text,
    "For the image in the server's backup, recovery-key, server or folder. For a CloudHSM backup, machine. " +
      'For either, unreachable if it cannot be read now.',
  ),
  MissingKeys: doc(integer, 'The number of KMS keys that it lacks. Absent if that is not checked.'),
} as const;
const hsmBackupSummary = structure(hsmBackupMembers, ['MissingKeys']);
export type HsmBackupSummary = ValueOf<typeof hsmBackupSummary>;

const hsmImage = structure(
  {
    ...hsmBackupMembers,
    Recipient: doc(text, 'The public half of the recovery key.'),
    Part: doc(
      { type: 'blob' },
      'With a recovery key, the bytes from Offset on. ' +
        'Otherwise at most the header, which has no key material.',
    ),
    NextOffset: hsmImageOffset,
    AvailabilityZone: doc(text, 'For machine, a zone whose machine has the file.'),
  },
  ['MissingKeys', 'Recipient', 'NextOffset', 'AvailabilityZone'],
);
export type HsmImage = ValueOf<typeof hsmImage>;

const backupReport = structure(
  {
    KeyIds: doc(listOf(text), 'The KMS keys, except those that are scheduled for deletion.'),
    IsPartial: doc(flag, 'Set if KeyIds may omit a key, because a row of the database is damaged.'),
    NewerKeyIds: doc(listOf(text), 'Those that the backup is not known to have.'),
    HsmMissingKeyIds: doc(listOf(text), 'Those that the HSMs are known to lack.'),
    CompleteHsmIds: doc(listOf(hsmResourceId), 'The HSMs that are known to have all of KeyIds.'),
    PendingDeletion: doc(
      structure({ KeyIds: listOf(text), NewerKeyIds: listOf(text), HsmMissingKeyIds: listOf(text) }),
      'KeyIds, NewerKeyIds and HsmMissingKeyIds for the KMS keys that are scheduled for deletion, if there are any.',
    ),
    Image: hsmImage,
    RevertedHsmIds: doc(listOf(hsmResourceId), 'The HSMs that were reverted to an earlier state, if any.'),
    IsOlderThanHsms: doc(
      flag,
      'Set if the HSMs have changes that the backup lacks, and lack none that it has.',
    ),
    UnreadBackupId: doc(
      hsmResourceId,
      'A better backup that cannot be read now, and has or may have further keys, also outside KMS.',
    ),
    Alternatives: doc(
      listOf(hsmBackupSummary),
      'If the backup lacks keys, the best backups that have or may have a key which the HSMs lack, or ' +
        'without working HSMs, which the backup lacks.',
    ),
    BackupsWithoutFile: doc(
      listOf(hsmResourceId),
      'Further such backups, whose files are missing or damaged.',
    ),
    Related: doc(
      structure({ ClusterId: hsmResourceId, IsChecked: flag, IsDeleted: flag, BackupId: hsmResourceId }, [
        'BackupId',
      ]),
      'A related cluster whose HSMs or backup have or may have keys that the HSMs lack, unless a backup ' +
        'of this cluster has one.',
    ),
    Problem: doc(text, "Why new keys do not reach the server's backup."),
  },
  [
    'IsPartial',
    'CompleteHsmIds',
    'PendingDeletion',
    'Image',
    'RevertedHsmIds',
    'IsOlderThanHsms',
    'UnreadBackupId',
    'Alternatives',
    'BackupsWithoutFile',
    'Related',
    'Problem',
  ],
);
export type BackupReport = ValueOf<typeof backupReport>;

export const hsmOperations = declareOperations({
  AddHsmMachine: {
    documentation:
      "Adds a machine that runs as tenant-hsm-host, for the account's new HSMs. The same HostId updates it.",
    input: structure(
      {
        HostId: machineHostId,
        Address: machineAddress,
        Port: machinePort,
        Key: machineKey,
        Zones: machineZones,
        CreateCredential: doc(
          flag,
          'Creates a credential for ReportHsmMachine. Any earlier one ends either way.',
        ),
      },
      ['Zones', 'CreateCredential'],
    ),
    output: structure({ MachineId: machineId, Credential: { ...text, sensitive: true } }, ['Credential']),
  },

  ReportHsmMachine: {
    documentation:
      'Describes the calling machine, and updates its address if one is given. The request is not signed, ' +
      'but has the header "Authorization: Bearer CREDENTIAL", with the credential from AddHsmMachine.',
    input: structure({ Endpoint: structure({ Address: machineAddress, Port: machinePort }) }, ['Endpoint']),
    output: structure({ Machine: hsmMachine }),
  },

  DeclareHsmMachine: {
    documentation:
      'Declares who rents out or houses an HSM machine. ' +
      'Until then, and after its address changes, custody answers count it as rented from a company ' +
      'under every jurisdiction.',
    input: structure(
      {
        MachineId: machineId,
        Provider: doc(
          hostName,
          'The company that rents out or houses it, or nobody if it is on your own premises.',
        ),
        Jurisdictions: doc(jurisdictionNames, 'The jurisdictions of that company. None means all.'),
      },
      ['Jurisdictions'],
    ),
    output: null,
  },

  ListHsmMachines: {
    documentation: 'Lists the HSM machines that the account has added.',
    input: structure({}),
    output: structure(
      {
        Machines: listOf(hsmMachine),
        UsesServerHsms: doc(
          flag,
          "Whether the account's new clusters run on the server's own machine, where only its local " +
            'users can reach them.',
        ),
        HasBackup: doc(flag, 'Whether the server has a continuous backup, from which it can be restored.'),
      },
      ['UsesServerHsms', 'HasBackup'],
    ),
  },

  RemoveHsmMachine: {
    documentation: 'Removes a machine that has no HSMs. Nothing on it is erased.',
    input: structure({ MachineId: machineId }),
    output: null,
  },

  MarkHsmLost: {
    documentation:
      'Removes an HSM from its cluster without a last backup and without its receipts. ' +
      'Also needs cloudhsm:DeleteHsm.',
    input: structure(
      {
        ClusterId: hsmResourceId,
        HsmId: hsmResourceId,
        Erase: doc(flag, 'Required if its machine answers. Its files are then erased.'),
      },
      ['Erase'],
    ),
    output: structure({
      IsErasing: doc(flag, 'Whether its files are being erased. DescribeClusters lists the HSM until then.'),
    }),
  },

  MarkHsmMachineLost: {
    documentation:
      'Refuses a lost machine from now on. Its HSMs must have been marked as lost. Nothing on it is erased.',
    input: structure({ MachineId: machineId }),
    output: null,
  },

  DescribeKeyBackup: {
    documentation:
      'Says whether new keys are backed up: those of the server, or those in the HSMs of a cluster.',
    input: structure({ ClusterId: hsmResourceId }, ['ClusterId']),
    output: structure(
      {
        Problem: doc(text, 'Why new keys are in no backup, and what to do.'),
        SecretsProblem: doc(text, 'Why a restore would lack the secrets of the cluster, and what to do.'),
      },
      ['Problem', 'SecretsProblem'],
    ),
  },

  GetHsmImage: {
    documentation:
      'Returns the backup from which a cluster would be restored, and compares that backup and the HSMs ' +
      "with the KMS keys of the cluster's key store.",
    input: structure(
      {
        ClusterId: hsmResourceId,
        BackupId: doc(hsmResourceId, 'Default: the newest backup that has every KMS key, or else the best.'),
        Offset: doc(hsmImageOffset, 'Default: 0. At any other offset, only a part of the image is returned.'),
      },
      ['BackupId', 'Offset'],
    ),
    output: backupReport,
  },

  AcceptRevertedHsms: {
    documentation:
      "Accepts the present state of a cluster's reverted HSMs, which may then replace its backups. Also needs " +
      'cloudhsm:DeleteBackup on the cluster, and on each of its backups that can be replaced or expire.',
    input: structure({ ClusterId: hsmResourceId }),
    output: null,
  },

  RestoreHsm: {
    documentation:
      'Creates the first HSM of a cluster that has none, from one of its backups. Also needs cloudhsm:CreateHsm.',
    input: structure(
      {
        ClusterId: hsmResourceId,
        AvailabilityZone: machineZone,
        BackupId: hsmResourceId,
        DryRun: doc(flag, 'Only checks the backup and the machine of the zone. The cluster may have HSMs.'),
      },
      ['DryRun'],
    ),
    output: structure({ HsmId: hsmResourceId }, ['HsmId']),
  },
});

export type AddHsmMachineRequest = RequestOf<typeof hsmOperations.AddHsmMachine>;
export type DescribeKeyBackupRequest = RequestOf<typeof hsmOperations.DescribeKeyBackup>;
