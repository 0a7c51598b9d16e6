/** The filter form that the Log and Key use pages share. The filters are stored in the URL. */
import Button from '@cloudscape-design/components/button';
import FormField from '@cloudscape-design/components/form-field';
import Input from '@cloudscape-design/components/input';
import Select from '@cloudscape-design/components/select';
import { type FormEvent, useState } from 'react';
import { useSearchParams } from 'react-router';
import type { EventFilter } from '../api/lockholm.ts';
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

const kinds = [
  { value: 'changes', label: 'Changes', filter: { ReadOnly: false } },
  { value: 'key-uses', label: 'Key usage', filter: { UsesKey: true } },
  { value: 'failures', label: 'Failed calls', filter: { Failed: true } },
  { value: 'all', label: 'All events', filter: {} },
] as const;

/** The text filters: each one's URL parameter (`name`), and its field in the API's filter (`member`). */
const texts = [
  { name: 'name', member: 'Name', label: 'Event name', placeholder: 'Decrypt' },
  { name: 'resource', member: 'Resource', label: 'Resource', placeholder: 'ARN or key ID' },
  { name: 'principal', member: 'Principal', label: 'Caller', placeholder: 'ARN' },
  { name: 'person', member: 'Person', label: 'Person', placeholder: 'ana@example.com' },
] as const;

export function useFilters() {
  const [search] = useSearchParams();
  const range = ranges.find(({ value }) => value === search.get('range')) ?? ranges[0];
  const kind = kinds.find(({ value }) => value === search.get('show')) ?? kinds[0];
  const filter: EventFilter = Object.fromEntries(
    texts.flatMap(({ name, member }) => (search.get(name) ? [[member, search.get(name)]] : [])),
  );
  return { range, kind, filter };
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
