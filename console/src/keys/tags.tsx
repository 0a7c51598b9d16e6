/** The Tags tab of a KMS key's page, which lists, adds, edits and removes the key's tags. */

import { kms, type Tag } from '../api/kms.ts';
import { asList, useCall } from '../api/queries.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { TextField, useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import type { KeyProps } from './key.tsx';

export function Tags({ metadata }: KeyProps) {
  const { KeyId } = metadata;
  return (
    <ResourceTable
      title="Tags"
      description="Policies can refer to tags, so a change may give or remove access to the key."
      list={asList(useCall(kms, 'ListResourceTags', { KeyId, Limit: 50 }), (page) => page.Tags)}
      idOf={({ TagKey }) => TagKey}
      selectionType="single"
      columns={[
        { header: 'Tag key', value: ({ TagKey }) => TagKey },
        { header: 'Tag value', value: ({ TagValue }) => TagValue },
      ]}
      actions={([tag]) => (
        <Actions>
          <ConfirmButton
            text="Remove"
            title="Remove the tag"
            disabled={tag === undefined}
            {...calling(
              kms,
              'UntagResource',
              { KeyId, TagKeys: tag ? [tag.TagKey] : [] },
              'The tag was removed.',
            )}
          >
            {`The key loses the tag ${tag?.TagKey}.`}
          </ConfirmButton>
          <DialogButton text="Edit" disabled={tag === undefined}>
            {(onClose) => tag && <SetTag metadata={metadata} tag={tag} onClose={onClose} />}
          </DialogButton>
          <DialogButton text="Add tag">
            {(onClose) => <SetTag metadata={metadata} onClose={onClose} />}
          </DialogButton>
        </Actions>
      )}
      empty="This key has no tags."
    />
  );
}

function SetTag({ metadata: { KeyId }, tag, onClose }: KeyProps & DialogProps & { readonly tag?: Tag }) {
  const [draft, change] = useDraft(tag ?? { TagKey: '', TagValue: '' });
  return (
    <ActionModal
      title={tag ? `Edit the tag ${tag.TagKey}` : 'Add a tag'}
      submitText="Save"
      disabled={draft.TagKey === ''}
      onClose={onClose}
      {...calling(kms, 'TagResource', { KeyId, Tags: [draft] }, 'The tag was saved.')}
    >
      {tag === undefined && (
        <TextField label="Tag key" value={draft.TagKey} onChange={(TagKey) => change({ TagKey })} />
      )}
      <TextField label="Tag value" value={draft.TagValue} onChange={(TagValue) => change({ TagValue })} />
    </ActionModal>
  );
}
