/** All parties at a glance. Choosing one asks about it. */
import Select from '@cloudscape-design/components/select';
import type { Reader, ReaderGroup } from '../api/lockholm.ts';
import { toneOf, Verdict, verdicts } from './verdict.tsx';

export const groups: Readonly<Record<ReaderGroup, string>> = {
  operator: 'The operator',
  provider: 'Its suppliers',
  authority: 'Governments',
  thief: 'Thieves',
  outsider: 'Outsiders',
  owner: 'Your side',
};

const regionNames = new Intl.DisplayNames('en', { type: 'region', fallback: 'none' });
const letters = [...'ABCDEFGHIJKLMNOPQRSTUVWXYZ'];
/** These codes have names in CLDR, but are not jurisdictions. */
const notJurisdictions = ['EZ', 'QO', 'UN', 'XA', 'XB', 'ZZ'];
const jurisdictions = letters
  .flatMap((first) => letters.map((second) => first + second))
  .filter((code) => new Intl.Locale(`und-${code}`).region === code && !notJurisdictions.includes(code))
  .flatMap((code) => {
    const label = regionNames.of(code);
    return label === undefined ? [] : { label, value: `authority:${code}` };
  })
  .sort((a, b) => a.label.localeCompare(b.label));

interface ReadersProps {
  readonly readers: readonly Reader[];
  /** The answers without what is supposed. */
  readonly today: readonly Reader[];
  /** Set while the answers belong to an earlier question. They are then hidden. */
  readonly isStale: boolean;
  readonly who: string;
  readonly onChoose: (who: string) => void;
}

export function Readers({ readers, today, isStale, who, onChoose }: ReadersProps) {
  // Each party keeps its place when its answer changes.
  const positionOf = ({ Actor }: Reader) => today.findIndex((each) => each.Actor === Actor);
  const byGroup = Map.groupBy(
    readers.toSorted((a, b) => positionOf(a) - positionOf(b)),
    ({ Group }) => Group,
  );
  return (
    <div className="readers" aria-busy={isStale}>
      {Object.entries(groups).map(([group, title]) => (
        <section key={group} aria-label={title}>
          <h3>{title}</h3>
          {byGroup.get(group as ReaderGroup)?.map((reader) => {
            const { Actor, Name, Ability } = reader;
            const before = today[positionOf(reader)]?.Ability ?? Ability;
            return (
              <button
                key={Actor}
                type="button"
                className={isStale ? '' : toneOf(reader)}
                aria-pressed={Actor === who}
                onClick={() => onChoose(Actor)}
              >
                <span className="name">{Name}</span>
                {isStale ? (
                  <span className="verdict">…</span>
                ) : (
                  <Verdict ability={Ability} tone={toneOf(reader)} />
                )}
                {!isStale && before !== Ability && (
                  <span className="before">Today: {verdicts[before].words.toLowerCase()}</span>
                )}
              </button>
            );
          })}
          {group === 'authority' && (
            <Select
              ariaLabel="Jurisdiction"
              placeholder="Choose a country"
              filteringType="auto"
              filteringAriaLabel="Find a country"
              expandToViewport
              options={jurisdictions}
              selectedOption={jurisdictions.find(({ value }) => value === who) ?? null}
              onChange={({ detail }) => onChoose(detail.selectedOption.value ?? who)}
            />
          )}
        </section>
      ))}
    </div>
  );
}
