/** Names and counts the items of a bucket for the user. */
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import { useState } from 'react';
import { keyText } from '../components/key-text.ts';
import { Prose } from '../components/prose.tsx';
import { sizeText } from '../components/size.ts';
import type { Entry, Item } from './listing.ts';

const nouns: Record<Item['kind'], string> = {
  object: 'object',
  version: 'version',
  marker: 'delete marker',
  upload: 'incomplete upload',
};

/** Returns an entry's key, followed by its version ID or upload ID if it has one. */
export function entryText(entry: Entry, show = keyText): string {
  if (entry.kind === 'folder' || entry.kind === 'object') return show(entry.key);
  return `${show(entry.key)} (${nouns[entry.kind]} ${entry.kind === 'upload' ? entry.uploadId : entry.versionId})`;
}

export const countText = (count: number, noun: string): string =>
  `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;

/** Returns a text such as `2 versions (1.5 MiB) and 1 delete marker`. */
export function summarize(items: readonly Item[]): string {
  const parts = Object.entries(nouns).flatMap(([kind, noun]) => {
    const ofKind = items.filter((item) => item.kind === kind);
    const bytes = ofKind.reduce((sum, item) => sum + ('size' in item ? item.size : 0), 0);
    return ofKind.length === 0
      ? []
      : countText(ofKind.length, noun) + (bytes > 0 ? ` (${sizeText(bytes)})` : '');
  });
  return new Intl.ListFormat('en').format(parts) || 'nothing';
}

const FIRST_LINES = 10;
const MORE_LINES = 1000;

interface ItemListProps<Each> {
  readonly title: string;
  readonly items: readonly Each[];
  /** Returns an item's line, which must be unique in the list. */
  readonly textOf: (item: Each) => string;
}

/** A list in a dialog. It shows its first lines, and more on request. */
export function ItemList<Each>({ title, items, textOf }: ItemListProps<Each>) {
  const [shown, setShown] = useState(FIRST_LINES);
  return (
    <div>
      <Box variant="awsui-key-label">{title}</Box>
      <ul aria-label={title} style={{ margin: 0, paddingInlineStart: 20, overflowWrap: 'anywhere' }}>
        {items
          .slice(0, shown)
          .map(textOf)
          .map((line) => (
            <li key={line} className="lines">
              <Prose>{line}</Prose>
            </li>
          ))}
      </ul>
      {items.length > shown && (
        <Button variant="inline-link" formAction="none" onClick={() => setShown(shown + MORE_LINES)}>
          {`Show more (${(items.length - shown).toLocaleString('en')} left)`}
        </Button>
      )}
    </div>
  );
}
