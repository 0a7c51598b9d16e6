/**
 * The page of a managed IAM policy, and the tables of attached and inline policies on the pages of users,
 * groups and roles.
 */

import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Header from '@cloudscape-design/components/header';
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useParams } from 'react-router';
import { type AttachedPolicy, iam } from '../api/iam.ts';
import { type List, useCall } from '../api/queries.ts';
import { CodeBlock } from '../components/code.tsx';
import { Link } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { ResourceTable, type ResourceTableProps } from '../components/resource-table.tsx';
import { type Kind, nameColumn, pathOf } from './columns.tsx';
import { useIamList } from './iam-list.ts';
import { Summary } from './summary.tsx';

/** Shows a policy document, which IAM returns URL-encoded. */
export const PolicyDocument = ({ encoded = '{}' }: { readonly encoded: string | undefined }) => (
  <CodeBlock name="policy">{JSON.stringify(JSON.parse(decodeURIComponent(encoded)), null, 2)}</CodeBlock>
);

export const AttachedPolicies = ({
  list,
  actions,
}: Pick<ResourceTableProps<AttachedPolicy>, 'list' | 'actions'>) => (
  <ResourceTable
    title="Attached policies"
    list={list}
    {...(actions && { actions, selectionType: 'single' })}
    idOf={({ PolicyArn = '' }) => PolicyArn}
    columns={[
      nameColumn<AttachedPolicy>(
        'policies',
        ({ PolicyName }) => PolicyName,
        ({ PolicyArn }) => PolicyArn,
      ),
      { header: 'ARN', value: ({ PolicyArn }) => PolicyArn },
    ]}
    empty="No managed policy is attached."
  />
);

interface InlineSource {
  /** Identifies the user, group or role. */
  readonly owner: string;
  readonly load: (name: string) => Promise<{ readonly PolicyDocument: string }>;
}

export const InlinePolicies = ({ list, ...source }: InlineSource & { readonly list: List<string> }) => (
  <ResourceTable
    title="Inline policies"
    list={list}
    idOf={(name) => name}
    columns={[
      { header: 'Name', value: (name) => name, cell: (name) => <InlinePolicy name={name} {...source} /> },
    ]}
    empty="There is no inline policy."
  />
);

function InlinePolicy({ name, owner, load }: InlineSource & { readonly name: string }) {
  const [isOpen, setOpen] = useState(false);
  const query = useQuery({
    queryKey: ['inline-policy', owner, name],
    queryFn: () => load(name),
    enabled: isOpen,
  });
  return (
    <ExpandableSection
      headerText={name}
      expanded={isOpen}
      onChange={({ detail }) => setOpen(detail.expanded)}
    >
      {isOpen && (
        <Loaded query={query}>{(policy) => <PolicyDocument encoded={policy.PolicyDocument} />}</Loaded>
      )}
    </ExpandableSection>
  );
}

export function PolicyPage() {
  const { arn: PolicyArn = '' } = useParams();
  return (
    <Page
      title={PolicyArn.split('/').at(-1) ?? ''}
      parents={[{ text: 'Policies', path: '/access/policies' }]}
    >
      <Loaded query={useCall(iam, 'GetPolicy', { PolicyArn })}>
        {({ Policy = {} }) => <Summary of={Policy} />}
      </Loaded>
      <DefaultVersion PolicyArn={PolicyArn} />
      <Attachments PolicyArn={PolicyArn} />
    </Page>
  );
}

function DefaultVersion({ PolicyArn }: { readonly PolicyArn: string }) {
  const VersionId = useCall(iam, 'GetPolicy', { PolicyArn }).data?.Policy?.DefaultVersionId ?? '';
  const query = useCall(iam, 'GetPolicyVersion', { PolicyArn, VersionId }, { enabled: VersionId !== '' });
  if (VersionId === '') return null;
  return (
    <Container
      header={<Header description={`Version ${VersionId} is the default version.`}>Document</Header>}
    >
      <Loaded query={query}>
        {({ PolicyVersion }) => <PolicyDocument encoded={PolicyVersion?.Document} />}
      </Loaded>
    </Container>
  );
}

function Attachments({ PolicyArn }: { readonly PolicyArn: string }) {
  const entity = (kind: Kind, type: string, name = '') => ({ path: pathOf(kind, name), type, name });
  const list = useIamList(
    'ListEntitiesForPolicy',
    { PolicyArn },
    ({ PolicyUsers = [], PolicyGroups = [], PolicyRoles = [] }) => [
      ...PolicyUsers.map(({ UserName }) => entity('users', 'User', UserName)),
      ...PolicyGroups.map(({ GroupName }) => entity('groups', 'Group', GroupName)),
      ...PolicyRoles.map(({ RoleName }) => entity('roles', 'Role', RoleName)),
    ],
  );
  return (
    <ResourceTable
      title="Attachments"
      list={list}
      idOf={({ path }) => path}
      columns={[
        {
          header: 'Name',
          value: ({ name }) => name,
          cell: ({ name, path }) => <Link to={path}>{name}</Link>,
        },
        { header: 'Type', value: ({ type }) => type },
      ]}
      empty="This policy is not attached."
    />
  );
}
