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

const machineCluster = structure({
  Region: text,
  ClusterId: hsmResourceId,
  HsmIds: doc(listOf(hsmResourceId), 'Its HSMs on the machine that are not marked as lost.'),
});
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

const hsmImage = structure(
  {
    BackupId: hsmResourceId,
    Created: timestamp,
    Target: doc(text, 'recovery-key, server or folder.'),
    Recipient: doc(text, 'The public half of the recovery key.'),
    Part: doc(
      { type: 'blob' },
      'With a recovery key, the bytes from Offset on. ' +
        'For server, only the header, which has no key material.',
    ),
    NextOffset: hsmImageOffset,
  },
  ['Recipient', 'NextOffset'],
);
export type HsmImage = ValueOf<typeof hsmImage>;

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
      },
      ['Zones'],
    ),
    output: structure({ MachineId: machineId }),
  },

  DeclareHsmMachine: {
    documentation:
      'Declares who rents out an HSM machine. ' +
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
      },
      ['UsesServerHsms'],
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
    output: structure({ Problem: doc(text, 'Why new keys are in no backup, and what to do.') }, ['Problem']),
  },

  GetHsmImage: {
    documentation:
      "Returns the newest image of a cluster from the server's backup, and the KMS keys that it " +
      'should have.',
    input: structure({ ClusterId: hsmResourceId, Offset: doc(hsmImageOffset, 'Default: 0.') }, ['Offset']),
    output: structure(
      {
        KeyIds: doc(listOf(text), 'The KMS keys of its key store. Empty unless Offset is 0.'),
        NewerKeyIds: doc(listOf(text), 'Those that the image may lack, judging by their age.'),
        Image: hsmImage,
        Problem: doc(text, 'Why there is no image.'),
      },
      ['Image', 'Problem'],
    ),
  },

  RestoreHsm: {
    documentation:
      'Creates the first HSM of a cluster that has none, from a backup or from its newest image. ' +
      'Also needs cloudhsm:CreateHsm.',
    input: structure({ ClusterId: hsmResourceId, AvailabilityZone: machineZone, BackupId: hsmResourceId }),
    output: structure({ HsmId: hsmResourceId }),
  },
});

export type AddHsmMachineRequest = RequestOf<typeof hsmOperations.AddHsmMachine>;
export type DescribeKeyBackupRequest = RequestOf<typeof hsmOperations.DescribeKeyBackup>;
