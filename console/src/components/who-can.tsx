/** The table of the principals that can perform an action on a KMS key or a bucket. */
import Alert from '@cloudscape-design/components/alert';
import Select from '@cloudscape-design/components/select';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { conditionsOf, howOf, truncationText } from '../../../src/base/aws/access-entries.ts';
import { lockholm } from '../api/lockholm.ts';
import { asList } from '../api/queries.ts';
import { ResourceTable } from './resource-table.tsx';

interface WhoCanProps {
  readonly subject: string;
  /** The actions that the user can choose from. The first is the default. */
  readonly actions: readonly [string, ...string[]];
  readonly note?: string;
}

export function WhoCan({ subject: Subject, actions, note = '' }: WhoCanProps) {
  const [Action, setAction] = useState(actions[0]);
  const query = useQuery({
    queryKey: ['lockholm', 'ListAccess', Action, Subject],
    queryFn: ({ signal }) => lockholm.call('ListAccess', { Action, Subject }, { signal }),
    // An answer from before a change of permissions could understate access, so none is kept.
    gcTime: 0,
  });
  return (
    <SpaceBetween size="s">
      {query.data?.IsTruncated && <Alert type="warning">{truncationText(query.data)}</Alert>}
      <ResourceTable
        title="Principals with access"
        description={`These principals can perform the action, could give themselves the permission, or can read the same data in another way. A root user stands for its whole account, and for anyone to whom that account gives access. ${note}`}
        list={asList(query, ({ Access }) => Access)}
        idOf={({ Principal }) => Principal}
        actions={() => (
          <Select
            ariaLabel="Action"
            options={actions.map((value) => ({ value }))}
            selectedOption={{ value: Action }}
            onChange={({ detail }) => setAction(detail.selectedOption.value ?? Action)}
          />
        )}
        columns={[
          { header: 'Principal', value: ({ Principal }) => Principal },
          { header: 'How', value: howOf },
          { header: 'Conditions', value: conditionsOf },
        ]}
        empty={query.data?.IsTruncated ? '' : `No principal can perform ${Action}.`}
      />
    </SpaceBetween>
  );
}
