import Flashbar from '@cloudscape-design/components/flashbar';
import { createStore, useStore } from '../api/store.ts';

const message = createStore<string | undefined>(undefined);

/** Reports a success above the page, until it is dismissed or replaced. Undefined removes it. */
export const notify = message.set;

export function Notifications() {
  const content = useStore(message);
  const item = {
    type: 'success',
    content,
    dismissible: true,
    ariaRole: 'status',
    id: content ?? '',
  } as const;
  return <Flashbar items={content === undefined ? [] : [{ ...item, onDismiss: () => notify(undefined) }]} />;
}
