/** The Tags tab of a KMS key's page, which lists, adds, edits and removes the key's tags. */

import { kms, type Tag } from '../api/kms.ts';
import { asList, useCall, wasDenied } from '../api/queries.ts';
import { tagKeyError, tagValueError } from '../components/checks.ts';
import { Actions } from '../components/details.tsx';
import {
  type Change,
  ConfirmButton,
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { TextField, useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import type { KeyProps } from './key.tsx';
import { ifPendingDeletion } from './refusals.ts';

/** A key has at most 50 tags, so one page has them all. */
const allTags = (KeyId: string) => ({ KeyId, Limit: 50 });

/** Refuses a change if the tag no longer has the value that the user has seen. */
function ifTagUnchanged(KeyId: string, seen: Tag | undefined, change: Change): Change {
  async function read(): Promise<string | undefined> {
    const { Tags } = await kms.call('ListResourceTags', allTags(KeyId));
    return Tags?.find(({ TagKey }) => TagKey === seen?.TagKey)?.TagValue;
  }
  return ifUnchanged('The tag', seen?.TagValue, read, change);
}

export function Tags({ metadata }: KeyProps) {
  const { KeyId } = metadata;
  const refusal = ifPendingDeletion(metadata);
  return (
    <ResourceTable
      title="Tags"
      description="Policies can refer to tags, so a change may give or remove access to the key."
      list={asList(useCall(kms, 'ListResourceTags', allTags(KeyId)), (page) => page.Tags)}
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
            disabledReason={refusal}
            title="Remove the tag"
            disabled={tag === undefined}
            {...ifTagUnchanged(
              KeyId,
              tag,
              calling(
                kms,
                'UntagResource',
                { KeyId, TagKeys: tag ? [tag.TagKey] : [] },
                'The tag was removed.',
              ),
            )}
          >
            {`The key loses the tag ${tag?.TagKey}, with the value "${tag?.TagValue}".`}
          </ConfirmButton>
          <DialogButton text="Edit" disabledReason={refusal} disabled={tag === undefined}>
            {(onClose) => <SetTag metadata={metadata} tag={tag} onClose={onClose} />}
          </DialogButton>
          <DialogButton text="Add tag" disabledReason={refusal}>
            {(onClose) => <SetTag metadata={metadata} onClose={onClose} />}
          </DialogButton>
        </Actions>
      )}
      empty="This key has no tags."
    />
  );
}

/** Returns why a tag cannot be added. TagResource would silently replace a tag with the same key. */
function conflictOf(key: string, tags: readonly Tag[] = []): string | undefined {
  const existing = tags.find(({ TagKey }) => TagKey === key);
  return (
    existing &&
    `The key already has the tag ${key}, with the value "${existing.TagValue}". To change it, choose Edit.`
  );
}

function SetTag({
  metadata: { KeyId },
  onClose,
  ...props
}: KeyProps & DialogProps & { readonly tag?: Tag | undefined }) {
  const tag = useOpenedWith(props.tag);
  const [draft, change] = useDraft(tag ?? { TagKey: '', TagValue: '' });
  const stored = useCall(kms, 'ListResourceTags', allTags(KeyId));
  const conflict = tag === undefined ? conflictOf(draft.TagKey, stored.data?.Tags) : undefined;
  const saving = calling(kms, 'TagResource', { KeyId, Tags: [draft] }, 'The tag was saved.');
  const { command, onSubmit } = tag ? ifTagUnchanged(KeyId, tag, saving) : saving;
  const isUnreadable = wasDenied(stored);

  async function add(): Promise<void> {
    // Someone else may have added the tag since the list was loaded.
    const { Tags } = await kms.call('ListResourceTags', allTags(KeyId));
    const problem = conflictOf(draft.TagKey, Tags);
    if (problem) throw new Error(problem);
    await onSubmit();
  }

  return (
    <ActionModal
      title={tag ? `Edit the tag ${tag.TagKey}` : 'Add a tag'}
      submitText="Save"
      disabled={draft.TagKey === '' || conflict !== undefined}
      onClose={onClose}
      command={command}
      onSubmit={tag || isUnreadable ? onSubmit : add}
      isFieldError={() => conflict !== undefined}
    >
      {tag === undefined && (
        <TextField
          label="Tag key"
          errorText={conflict ?? tagKeyError(draft.TagKey)}
          warningText={
            isUnreadable &&
            'You may not list this key’s tags. If it has a tag with this key, saving replaces the value.'
          }
          value={draft.TagKey}
          onChange={(TagKey) => change({ TagKey })}
        />
      )}
      <TextField
        label="Tag value"
        errorText={tagValueError(draft.TagValue)}
        value={draft.TagValue}
        onChange={(TagValue) => change({ TagValue })}
      />
    </ActionModal>
  );
}
