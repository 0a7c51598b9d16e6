/** The filter form that the Log and Key use pages share. The filters are stored in the URL. */
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import Select from '@cloudscape-design/components/select';
import { type FormEvent, useState } from 'react';
import { useLocation, useSearchParams } from 'react-router';
import type { EventFilter } from '../api/lockholm.ts';
import { Link } from '../components/link.tsx';
import './activity.css';

export const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** The time ranges that the user can choose. `periodMs` is the width of one bar in the chart. */
const ranges = [
  { value: 'day', label: 'Last 24 hours', ms: DAY_MS, periodMs: HOUR_MS },
  { value: 'hour', label: 'Last hour', ms: HOUR_MS, periodMs: HOUR_MS / 12 },
  { value: 'week', label: 'Last 7 days', ms: 7 * DAY_MS, periodMs: 6 * HOUR_MS },
  { value: 'month', label: 'Last 30 days', ms: 30 * DAY_MS, periodMs: DAY_MS },
  { value: 'year', label: 'Last 52 weeks', ms: 364 * DAY_MS, periodMs: 7 * DAY_MS },
] as const;
export type Range = (typeof ranges)[number];

const allEvents = { value: 'all', label: 'All events', filter: {} } as const;
const kinds = [
  { value: 'changes', label: 'Changes', filter: { ReadOnly: false } },
  { value: 'key-uses', label: 'Key usage', filter: { UsesKey: true } },
  { value: 'failures', label: 'Failed calls', filter: { Failed: true } },
  allEvents,
] as const;

/** The text filters: each one's URL parameter (`name`), and its field in the API's filter (`member`). */
const texts = [
  { name: 'name', member: 'Name', label: 'Event name', placeholder: 'Decrypt' },
  { name: 'resource', member: 'Resource', label: 'Resource', placeholder: 'alias/key' },
  { name: 'principal', member: 'Principal', label: 'Caller', placeholder: 'user/app' },
  { name: 'person', member: 'Person', label: 'Person', placeholder: 'ana@example.com' },
] as const;

/**
 * Returns the filters in the URL. `visit` changes with each choice of Filter, even if the filters stay the
 * same, so a query that has it in its key is reloaded.
 */
export function useFilters() {
  const { key: visit } = useLocation();
  const [search] = useSearchParams();
  const range = ranges.find(({ value }) => value === search.get('range')) ?? ranges[0];
  const filter: EventFilter = Object.fromEntries(
    texts.flatMap(({ name, member }) => {
      const text = search.get(name);
      return text ? [[member, asLogged(member, text)]] : [];
    }),
  );
  const isFiltered = Object.keys(filter).length > 0;
  // A search covers all events, unless the user has chosen a kind.
  const kind = kinds.find(({ value }) => value === search.get('show')) ?? (isFiltered ? allEvents : kinds[0]);
  return { range, kind, filter, isFiltered, visit };
}

/** Converts an action such as `kms:Decrypt`, or a name that `originText` has reworded, to its logged form. */
const asLogged = (member: keyof EventFilter, text: string): string =>
  member === 'Name'
    ? text.replace(/^[a-z0-9]+:(?=.)/, '')
    : text.replace(/ \(this server\)$/, '.amazonaws.com');

/** A link to the events of one kind in the log, with the current filters. */
export function LogLink({
  kind,
  children,
}: {
  readonly kind: (typeof kinds)[number]['value'];
  readonly children: string;
}) {
  const [search] = useSearchParams();
  const query = new URLSearchParams({ ...Object.fromEntries(search), show: kind });
  return <Link to={`/activity?${query}`}>{children}</Link>;
}

/**
 * Reports an empty result, and says what the search left out. `isOfOneKind` is true if only some kinds of
 * event were searched.
 */
export function NoMatch({ text, isOfOneKind }: { readonly text: string; readonly isOfOneKind: boolean }) {
  const { range, isFiltered } = useFilters();
  return (
    <Box textAlign="center" color="text-body-secondary">
      <div>{text}</div>
      <Box variant="small" display="block">
        The search covers the {range.label.toLowerCase()}.
        {isFiltered && ' Names must be complete, and an alias stands for the key that it has now.'}
      </Box>
      {isOfOneKind && <LogLink kind="all">Search all events</LogLink>}
    </Box>
  );
}

/**
 * The filter form. `hasKinds` shows the choice of event kind, which the Key use page omits because it always
 * shows key usage.
 */
export function Filters({ hasKinds }: { readonly hasKinds: boolean }) {
  const [search, setSearch] = useSearchParams();
  const { range, kind } = useFilters();
  const [edits, setEdits] = useState<Readonly<Record<string, string>>>({});
  function apply(chosen: Readonly<Record<string, string | undefined>> = {}): void {
    const all = Object.entries({ ...Object.fromEntries(search), ...edits, ...chosen });
    setSearch(
      all.flatMap(([name, value = '']): [string, string][] => (value.trim() ? [[name, value.trim()]] : [])),
    );
    setEdits({});
  }
  function submit(event: FormEvent): void {
    event.preventDefault();
    apply();
  }
  return (
    <form className="activity-filters" aria-label="Filters" onSubmit={submit}>
      {hasKinds && (
        <FormField label="Show">
          <Select
            options={kinds}
            selectedOption={kind}
            onChange={({ detail }) => apply({ show: detail.selectedOption.value })}
          />
        </FormField>
      )}
      <FormField label="Time">
        <Select
          options={ranges}
          selectedOption={range}
          onChange={({ detail }) => apply({ range: detail.selectedOption.value })}
        />
      </FormField>
      {texts.map(({ name, label, placeholder }) => (
        <FormField key={name} label={label}>
          <Input
            value={edits[name] ?? search.get(name) ?? ''}
            placeholder={placeholder}
            spellcheck={false}
            onChange={({ detail }) => setEdits({ ...edits, [name]: detail.value })}
          />
        </FormField>
      ))}
      <div>
        <Button formAction="submit">Filter</Button>
      </div>
    </form>
  );
}
