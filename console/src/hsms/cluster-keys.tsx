/**
 * The key panels on an HSM cluster's page. The server can list only the keys that KMS uses and the keys that
 * were exported or imported. For the keys of the HSMs' own users ("crypto users"), the page shows commands
 * instead.
 */
import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import ColumnLayout from '@cloudscape-design/components/column-layout';
import Container from '@cloudscape-design/components/container';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { quote, runnable } from '../api/command.ts';
import { lockholm } from '../api/lockholm.ts';
import { asList, useCall } from '../api/queries.ts';
import { useRegion } from '../api/session.ts';
import { CodeBlock } from '../components/code.tsx';
import { custodyColumn } from '../components/custody-link.tsx';
import { TextField, useDraft } from '../components/fields.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { keyColumns } from '../keys/columns.tsx';
import { fullAlias, useKeys } from '../keys/key.tsx';

interface ClusterProps {
  readonly clusterId: string;
}

/** Lists the KMS keys of the cluster's key store. */
export function StoreKeys({ storeId }: { readonly storeId: string }) {
  const all = useKeys();
  const hidden = all.items.filter(({ Details }) => Details === undefined).length;
  const sentences = [
    'KMS asks the HSMs to use these keys. They cannot be exported.',
    all.loadMore && `Only the first ${all.items.length} keys of the Region have been examined.`,
    hidden > 0 && `The list may be incomplete: you cannot describe ${hidden} of the Region's keys.`,
  ];
  return (
    <ResourceTable
      title="KMS keys in these HSMs"
      description={sentences.filter(Boolean).join(' ')}
      list={{ ...all, items: all.items.filter(({ Details }) => Details?.CustomKeyStoreId === storeId) }}
      idOf={({ KeyId }) => KeyId}
      filter={false}
      columns={keyColumns(all.backends)}
      empty="None were found. To create one, open the key store."
    />
  );
}

/**
 * A resource in the custody report (schemas/custody-report.json). For resources that it has not evaluated,
 * the report has only the name.
 */
interface Subject {
  readonly name: string;
}

/**
 * Lists the keys that have left or entered the HSMs, which the cluster's custody report evaluates separately.
 */
export function TransferredKeys({ clusterId }: ClusterProps) {
  const list = asList(useCall(lockholm, 'ReportCustody', { Subject: clusterId }), ({ Report }) => {
    const { subjects, omitted }: Record<'subjects' | 'omitted', readonly Subject[]> = JSON.parse(Report);
    return [...subjects, ...omitted]
      .map(({ name }) => name)
      .filter((name) => name.startsWith(`${clusterId}/`));
  });
  return (
    <ResourceTable<string>
      title="Exported and imported keys"
      description="These keys have been outside the HSMs, so locking the HSMs may not protect them."
      list={list}
      idOf={(name) => name}
      filter={false}
      columns={[
        { header: 'Key reference', value: (name) => name.split('/')[1] },
        custodyColumn((name) => name),
      ]}
      empty="The server has no receipt of an export or an import."
    />
  );
}

/** Explains the export to KMS, and writes the commands for the names that the user enters. */
export function UserKeys({ clusterId }: ClusterProps) {
  const region = useRegion();
  const [{ user, label }, change] = useDraft({ user: 'alice', label: 'archive' });
  const hsm = (words: string) => `lockholm hsm ${words} --cluster-id ${quote(clusterId)}`;
  const key = (words: string) => hsm(`key ${words} --user ${quote(user)}`);
  // A label may have characters that an alias may not.
  const alias = label.replaceAll(/[^\w/-]/gu, '-');
  const commands = {
    'Create the crypto user': hsm(`user create --username ${quote(user)} --role crypto-user`),
    'Create a key that may be exported': key(`generate-symmetric aes --label ${quote(label)} --extractable`),
    "List the user's keys": key('list'),
    'Export the key to KMS': key(
      `export-to-kms ${quote(fullAlias(alias))} --filter ${quote(`attr.label=${label}`)} --region ${quote(region)}`,
    ),
  };
  return (
    <Container
      header={
        <Header description="Only a crypto user can list or export its keys. Its password never enters the browser, so these steps are commands. Run them on a machine that has the cluster's saved profile.">
          Keys of crypto users, and the export to KMS
        </Header>
      }
    >
      <SpaceBetween size="m">
        <Box variant="p">
          An export copies a key into KMS. Buckets and volumes can then use it without the HSMs. If no other
          key needs the HSMs, you can delete them and keep only their backup. The HSM signs a receipt for each
          export.
        </Box>
        <Alert type="warning" header="An export cannot be undone">
          The server's operator, root on its machine, and any government that can compel them can then take
          the key. Locking or erasing the HSMs does not stop them. A key in a key store stays in the HSMs.
        </Alert>
        <ColumnLayout columns={2}>
          <TextField label="Crypto user" value={user} onChange={(user) => change({ user })} />
          <TextField label="Key label" value={label} onChange={(label) => change({ label })} />
        </ColumnLayout>
        {Object.entries(commands).map(([title, command]) => (
          <ExpandableSection key={title} headerText={title}>
            <CodeBlock name="command">{runnable(command)}</CodeBlock>
          </ExpandableSection>
        ))}
      </SpaceBetween>
    </Container>
  );
}
