/**
 * A grid of the *parties* (people, companies and governments) that might read a resource, each with its
 * custody answer. Selecting a party shows the details.
 */
import Button from '@cloudscape-design/components/button';
import Select from '@cloudscape-design/components/select';
import { useState } from 'react';
import { allJurisdictions, jurisdictionName } from '../../../src/custody-rules/jurisdictions.ts';
import type { Reader } from '../api/lockholm.ts';
import { Abilities, toneOf, Verdict } from './verdict.tsx';

const governments = allJurisdictions
  .map((jurisdiction) => ({ label: jurisdictionName(jurisdiction), value: `authority:${jurisdiction}` }))
  .sort((a, b) => a.label.localeCompare(b.label));

interface ReadersProps {
  readonly readers: readonly Reader[];
  /** The answers without the simulated changes. */
  readonly today: readonly Reader[];
  /** Set while the answers belong to an earlier question. They are then hidden. */
  readonly isStale: boolean;
  /** The selected party. */
  readonly who: string;
  readonly onChoose: (who: string) => void;
}

export function Readers({ readers, today, isStale, who, onChoose }: ReadersProps) {
  const [isAll, showAll] = useState(false);
  // Each party keeps its place when its answer changes.
  const positions = new Map(today.map(({ Actor }, index) => [Actor, index]));
  const positionOf = ({ Actor }: Reader) => positions.get(Actor) ?? today.length;
  const shown = readers
    .filter(({ IsMain, Actor }) => isAll || IsMain || Actor === who)
    .sort((a, b) => positionOf(a) - positionOf(b));
  return (
    <>
      <div className="readers" aria-busy={isStale}>
        {shown.map((reader) => {
          const { Actor, Name, Answer } = reader;
          const before = today[positionOf(reader)]?.Answer ?? Answer;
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
                <Verdict rating={reader} tone={toneOf(reader)} />
              )}
              {isStale ? <span className="small">…</span> : <Abilities rating={reader} />}
              {!isStale && before !== Answer && <span className="small">Today: {before}</span>}
            </button>
          );
        })}
      </div>
      <div className="more-readers">
        <Select
          ariaLabel="Another government"
          placeholder="Another government"
          filteringType="auto"
          filteringAriaLabel="Find a country"
          expandToViewport
          options={governments}
          selectedOption={governments.find(({ value }) => value === who) ?? null}
          onChange={({ detail }) => onChoose(detail.selectedOption.value ?? who)}
        />
        <Button variant="inline-link" onClick={() => showAll(!isAll)}>
          {isAll ? 'Show fewer' : 'Show everyone'}
        </Button>
      </div>
    </>
  );
}
