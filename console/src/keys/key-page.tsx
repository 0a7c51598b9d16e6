/** The page of one KMS key: its summary, its actions, and the tabs that apply to its type. */

import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { Navigate, useLocation, useParams } from 'react-router';
import { isKeyPair, keySpecs } from '../../../src/base/aws/key-specs.ts';
import { hasCode } from '../api/error.ts';
import { type KeyMetadata, kms } from '../api/kms.ts';
import { lockholm } from '../api/lockholm.ts';
import { useCall, wasDenied } from '../api/queries.ts';
import { Copyable } from '../components/code.tsx';
import { CustodyButton } from '../components/custody-link.tsx';
import { Actions, Details, PageTabs, type Tab } from '../components/details.tsx';
import {
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Link } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { Time } from '../components/time.tsx';
import { WhoCan } from '../components/who-can.tsx';
import { isAlias, type Problem } from '../usability/problems.ts';
import { stateDetails, UsabilityAlert } from '../usability/usability.tsx';
import { Aliases } from './aliases.tsx';
import { DependentsTab } from './dependents.tsx';
import { Grants } from './grants.tsx';
import {
  EXPORTED,
  type KeyProps,
  keyPath,
  origins,
  shortAlias,
  useAliases,
  useKey,
  useKeyProblem,
} from './key.tsx';
import { LifecycleButtons } from './lifecycle.tsx';
import { ImportedMaterial } from './material.tsx';
import { KeyMembers } from './members.tsx';
import { KeyPolicy } from './policy.tsx';
import { PublicKey } from './public-key.tsx';
import { ifPendingDeletion } from './refusals.ts';
import { Regions } from './regions.tsx';
import { Rotation } from './rotation.tsx';
import { Tags } from './tags.tsx';

export function KeyPage() {
  const { id = '' } = useParams();
  return isAlias(id) ? <AliasPage name={id} /> : <KeyDetailsPage id={id} />;
}

/** Leads to the page of the alias's key, which stays valid if the alias is deleted or moved. */
function AliasPage({ name }: { readonly name: string }) {
  const query = useKey(name);
  const problem = useKeyProblem(name);
  const { search } = useLocation();
  const { KeyId = '', Arn = '' } = query.data?.KeyMetadata ?? {};
  if (query.isSuccess && !query.isFetching)
    return <Navigate replace to={keyPath(name.startsWith('arn:') ? Arn : KeyId) + search} />;
  return (
    <Page title={shortAlias(name)} parents={[{ text: 'Customer managed keys', path: '/keys' }]}>
      {hasCode(query.error, 'NotFoundException') ? (
        <UsabilityAlert problem={problem} />
      ) : (
        <Loaded query={query}>{() => null}</Loaded>
      )}
    </Page>
  );
}

function KeyDetailsPage({ id }: { readonly id: string }) {
  const query = useKey(id);
  const key = query.data?.KeyMetadata;
  const problem = useKeyProblem(id);
  const alias = useAliases(id).items[0]?.AliasName;
  const parent =
    key?.KeyManager === 'AWS'
      ? { text: 'AWS managed keys', path: '/keys/aws-managed' }
      : { text: 'Customer managed keys', path: '/keys' };
  return (
    <Page
      title={shortAlias(alias ?? id)}
      parents={[parent]}
      actions={
        key && (
          <Actions>
            {key.KeyManager === 'CUSTOMER' && <LifecycleButtons metadata={key} />}
            <CustodyButton subject={key.Arn ?? id} />
          </Actions>
        )
      }
    >
      <Loaded query={query}>
        {() =>
          key && (
            <SpaceBetween key={key.KeyId} size="l">
              {problem && <UsabilityAlert problem={problem} />}
              <Summary metadata={key} problem={problem} />
              <PageTabs tabs={tabsOf(key)} />
            </SpaceBetween>
          )
        }
      </Loaded>
      {wasDenied(query) && <PageTabs key={id} tabs={tabsOf({ KeyId: id })} />}
    </Page>
  );
}

/** The actions that use a key, by the key's usage. */
const uses = {
  ENCRYPT_DECRYPT: ['kms:Decrypt', 'kms:ReEncryptFrom', 'kms:Encrypt'],
  SIGN_VERIFY: ['kms:Sign'],
  GENERATE_VERIFY_MAC: ['kms:GenerateMac', 'kms:VerifyMac'],
  KEY_AGREEMENT: ['kms:DeriveSharedSecret'],
  ENCAPSULATE_DECAPSULATE: ['kms:Decapsulate'],
} as const;
const ADMINISTRATION = ['kms:PutKeyPolicy', 'kms:ScheduleKeyDeletion'];

/** For a user who may not describe the key, `metadata` has only the ID, which is enough for some tabs. */
function tabsOf(metadata: KeyMetadata): readonly Tab[] {
  const { KeySpec = 'SYMMETRIC_DEFAULT', KeyUsage = 'ENCRYPT_DECRYPT', Origin, KeyManager } = metadata;
  const canRotate = keySpecs[KeySpec].rotates && Origin === 'AWS_KMS';
  return [
    Origin === 'EXTERNAL' && {
      id: 'material',
      label: 'Key material',
      content: <ImportedMaterial metadata={metadata} />,
    },
    KeyManager === 'CUSTOMER' && {
      id: 'members',
      label: 'Administrators and users',
      content: <KeyMembers metadata={metadata} />,
    },
    { id: 'policy', label: 'Key policy', content: <KeyPolicy metadata={metadata} /> },
    metadata.Arn !== undefined && {
      id: 'access',
      label: 'Who has access',
      content: <WhoCan subject={metadata.Arn} actions={[...uses[KeyUsage], ...ADMINISTRATION]} />,
    },
    metadata.Arn !== undefined && {
      id: 'data',
      label: 'Dependent data',
      content: <DependentsTab metadata={metadata} />,
    },
    isKeyPair(KeySpec) && {
      id: 'public-key',
      label: 'Public key',
      content: <PublicKey metadata={metadata} />,
    },
    metadata.MultiRegion === true && {
      id: 'regions',
      label: 'Regions',
      content: <Regions metadata={metadata} />,
    },
    canRotate && { id: 'rotation', label: 'Rotation', content: <Rotation metadata={metadata} /> },
    { id: 'grants', label: 'Grants', content: <Grants metadata={metadata} /> },
    KeyManager !== 'AWS' && {
      id: 'aliases',
      label: 'Aliases',
      content: <Aliases metadata={metadata} />,
    },
    KeyManager !== 'AWS' && { id: 'tags', label: 'Tags', content: <Tags metadata={metadata} /> },
  ].filter((tab) => tab !== false);
}

function Summary({ metadata, problem }: KeyProps & { readonly problem: Problem | undefined }) {
  const { Arn = '', Origin, CustomKeyStoreId, DeletionDate, MultiRegionConfiguration: related } = metadata;
  const cluster = useCall(lockholm, 'DescribeKeyUsability', { KeyId: Arn }).data?.ExportedFrom;
  return (
    <Details
      title="Summary"
      actions={
        metadata.KeyManager === 'CUSTOMER' && (
          <DialogButton text="Edit description" disabledReason={ifPendingDeletion(metadata)}>
            {(onClose) => <EditDescription metadata={metadata} onClose={onClose} />}
          </DialogButton>
        )
      }
      items={{
        ...stateDetails(metadata.KeyState, problem),
        'Scheduled deletion': DeletionDate && <Time value={DeletionDate} />,
        ARN: <Copyable name="ARN">{Arn}</Copyable>,
        Created: <Time value={metadata.CreationDate} />,
        'Key spec': metadata.KeySpec,
        Usage: metadata.KeyUsage,
        Origin: cluster ? `${EXPORTED}: ${cluster}` : Origin && origins[Origin],
        'External key': metadata.XksKeyConfiguration?.Id,
        'Key store': CustomKeyStoreId && (
          <Link to={`/keys/stores/${CustomKeyStoreId}`}>{CustomKeyStoreId}</Link>
        ),
        'Primary Region': related?.PrimaryKey?.Region,
        Replicas: related?.ReplicaKeys?.map(({ Region }) => Region).join(', '),
        Description: metadata.Description,
      }}
    />
  );
}

function EditDescription({ metadata, onClose }: KeyProps & DialogProps) {
  const { KeyId, Description: seen = '' } = useOpenedWith(metadata);
  const [Description, setDescription] = useState(seen);
  const change = ifUnchanged(
    'The description',
    seen,
    async () => (await kms.call('DescribeKey', { KeyId })).KeyMetadata?.Description ?? '',
    calling(kms, 'UpdateKeyDescription', { KeyId, Description }, 'The description was saved.'),
  );
  return (
    <ActionModal title="Edit description" submitText="Save" onClose={onClose} {...change}>
      <TextField label="Description" value={Description} onChange={setDescription} />
    </ActionModal>
  );
}
