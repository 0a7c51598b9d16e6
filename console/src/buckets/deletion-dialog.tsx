/** The dialog that shows a deletion plan, carries it out, and lists the items that were not deleted. */
import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';
import { isAccessDenied } from '../api/error.ts';
import { DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify, warn } from '../components/notifications.tsx';
import { canBeOverwritten, deleteItems, deletionCommands } from './deletion.ts';
import type { DeletionPlan } from './deletion-plan.ts';
import { useProgress, useSnapshot } from './dialog-hooks.tsx';
import type { Item } from './listing.ts';
import { entryText, ItemList, summarize } from './names.tsx';
import type { Transfer } from './transfer.ts';

interface DeletionProps {
  /** The label of the buttons that open and submit the dialog. */
  readonly text: string;
  readonly title: string;
  readonly loadPlan: (signal: AbortSignal) => Promise<DeletionPlan>;
  /** What the user must type to confirm a permanent deletion. */
  readonly confirmation?: string;
  /** Shown if the plan has no items. */
  readonly empty?: string;
}

export const DeletionButton = ({
  disabled = false,
  ...props
}: DeletionProps & { readonly disabled?: boolean }) => (
  <DialogButton text={props.text} disabled={disabled}>
    {(onClose) => <DeletionDialog {...props} onClose={onClose} />}
  </DialogButton>
);

/** Carries out a plan. After a partial failure, `deletion` has the remaining items, for another attempt. */
function useDeletion(plan: DeletionPlan | undefined, isUnconditional: boolean) {
  const [remaining, setRemaining] = useState<readonly Item[]>();
  const [failures, setFailures] = useState<ReadonlyMap<Item, Error>>(new Map());
  const deletion = plan && { ...plan, items: remaining ?? plan.items, isUnconditional };
  async function start(transfer: Transfer): Promise<void> {
    if (deletion === undefined) return;
    const deleted = new Set<Item>();
    const failed = new Map<Item, Error>();
    const report = () => `Removed ${summarize([...deleted])}.`;
    try {
      for await (const [item, error] of deleteItems(deletion, transfer)) {
        if (error) failed.set(item, error);
        else deleted.add(item);
        transfer.onProgress((deleted.size + failed.size) / deletion.items.length);
      }
    } catch (error) {
      warn(`The deletion stopped early. ${report()} If a request was interrupted, it may have removed more.`);
      throw error;
    } finally {
      setRemaining(deletion.items.filter((item) => !deleted.has(item)));
      setFailures(failed);
    }
    if (failed.size > 0) throw new Error(`${report()} Could not remove ${summarize([...failed.keys()])}.`);
    notify(report());
  }
  return { deletion, failures, start };
}

function DeletionDialog({
  text,
  title,
  loadPlan,
  confirmation = 'delete',
  empty = 'There is nothing to delete.',
  onClose,
}: DeletionProps & DialogProps) {
  const plan = useSnapshot(loadPlan);
  const [typed, setTyped] = useState('');
  const [isUnconditional, setUnconditional] = useState(false);
  const { deletion, failures, start } = useDeletion(plan.data, isUnconditional);
  const { run, progress } = useProgress('Removing');
  const hasItems = deletion !== undefined && deletion.items.length > 0;
  const mayLackReadAccess = [...failures].some(
    ([item, error]) => canBeOverwritten(item) && isAccessDenied(error),
  );
  return (
    <ActionModal
      title={title}
      submitText={text}
      disabled={!hasItems || (deletion.isPermanent && typed !== confirmation)}
      command={deletion ? deletionCommands(deletion) : []}
      canStop
      onSubmit={() => run(start)}
      onClose={onClose}
    >
      {!hasItems && <Loaded query={plan}>{() => empty}</Loaded>}
      {hasItems && (
        <Alert
          type={deletion.isPermanent ? 'warning' : 'info'}
          header={`This removes ${summarize(deletion.items)} from ${deletion.bucket}`}
        >
          {deletion.effect}
        </Alert>
      )}
      {deletion?.omission && <div>{deletion.omission}</div>}
      {hasItems && (
        <ItemList
          title={failures.size > 0 ? 'Not removed' : 'Only these items are removed'}
          items={deletion.items}
          textOf={(item) => [entryText(item), failures.get(item)?.message ?? []].flat().join(': ')}
        />
      )}
      {(mayLackReadAccess || isUnconditional) && (
        <Checkbox
          checked={isUnconditional}
          onChange={({ detail }) => setUnconditional(detail.checked)}
          description="Checking for changes needs permission to read the objects. Choose this if you may delete them, but not read them."
        >
          Delete these objects even if they have changed
        </Checkbox>
      )}
      {hasItems && deletion.isPermanent && (
        <TextField label={`To confirm, type "${confirmation}"`} value={typed} onChange={setTyped} />
      )}
      {progress}
    </ActionModal>
  );
}
