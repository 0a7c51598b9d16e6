/** The set-up as one sentence. Changing a part asks "what if". Only the account's own law can be recorded here. */
import Select, { type SelectProps } from '@cloudscape-design/components/select';
import { allLaws, lawName } from '../../../src/core/laws.ts';
import {
  hasProvider,
  lawsWords,
  machineWords,
  providerLaws,
  runnerWords,
} from '../../../src/core/set-up-words.ts';
import type { SetUp } from '../api/lockholm.ts';

const laws: readonly SelectProps.Option[] = [
  { value: '', label: lawsWords([]) },
  ...allLaws
    .toSorted((a, b) => lawName(a).localeCompare(lawName(b)))
    .map((law) => ({ value: law, label: lawsWords([law]), filteringTags: [lawName(law)] })),
];

interface SentenceProps {
  readonly setUp: SetUp;
  readonly onChange: (setUp: SetUp) => void;
}

export function SetUpSentence({ setUp, onChange }: SentenceProps) {
  const { RunBy, Machine, YourLaws } = setUp;
  const theirs = providerLaws(setUp);
  // The sentence has one choice for the laws of all companies.
  const change = (part: Partial<SetUp>, all = theirs) =>
    onChange({ ...setUp, OperatorLaws: all, HostLaws: all, ...part });
  return (
    <fieldset className="set-up" aria-label="The set-up">
      <Choice
        label="Who runs the server"
        words={runnerWords}
        value={RunBy}
        onChange={(next) => change({ RunBy: next })}
      />
      on
      <Choice
        label="Whose machine"
        words={machineWords(setUp)}
        value={Machine}
        onChange={(next) => change({ Machine: next })}
      />
      {hasProvider(setUp) && (
        <>
          under
          <LawChoice label="The provider’s law" value={theirs} onChange={(next) => change({}, next)} />
        </>
      )}
      and we are under
      <LawChoice
        label="Our law"
        value={YourLaws}
        onChange={(next) => onChange({ ...setUp, YourLaws: next })}
      />
    </fieldset>
  );
}

interface ChoiceProps<Value> {
  readonly label: string;
  readonly value: Value;
  readonly onChange: (value: Value) => void;
}

const Choice = <Value extends string>({
  label,
  words,
  value,
  onChange,
}: ChoiceProps<Value> & { readonly words: Record<Value, string> }) => (
  <Select
    ariaLabel={label}
    options={Object.entries<string>(words).map(([each, text]) => ({ value: each, label: text }))}
    selectedOption={{ value, label: words[value] }}
    onChange={({ detail }) => onChange(detail.selectedOption.value as Value)}
  />
);

function LawChoice({ label, value, onChange }: ChoiceProps<readonly string[]>) {
  const selected = { value: value.join(), label: lawsWords(value) };
  return (
    <Select
      ariaLabel={label}
      filteringType="auto"
      filteringAriaLabel="Find a country"
      expandToViewport
      options={laws}
      selectedOption={selected}
      onChange={({ detail: { selectedOption } }) =>
        onChange(selectedOption.value ? [selectedOption.value] : [])
      }
    />
  );
}
