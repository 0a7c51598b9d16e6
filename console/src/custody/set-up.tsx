/** The set-up as one sentence. Changing a part asks "what if". Only the account's own law can be recorded here. */
import Select, { type SelectProps } from '@cloudscape-design/components/select';
import { allLaws, type Law, lawAdjective, lawName } from '../../../src/core/laws.ts';
import type { MachineOwner, RunBy, SetUp } from '../api/lockholm.ts';

const lawWords = (law: Law): string => {
  const adjective = lawAdjective(law);
  return adjective === undefined ? `the law of ${lawName(law)}` : `${adjective} law`;
};

const lawsWords = (all: readonly string[]): string =>
  all.map((law) => lawWords(law as Law)).join(' and ') || 'any law (not declared)';

const laws: readonly SelectProps.Option[] = [
  { value: '', label: lawsWords([]) },
  ...allLaws
    .toSorted((a, b) => lawName(a).localeCompare(lawName(b)))
    .map((law) => ({ value: law, label: lawWords(law), filteringTags: [lawName(law)] })),
];

/** Returns the laws of all companies that take part, or none if those of one are not declared. */
function providerLaws({ RunBy, Machine, OperatorLaws, HostLaws }: SetUp): readonly string[] {
  const lists = [
    ...(RunBy === 'provider' ? [OperatorLaws] : []),
    ...(Machine === 'rented' ? [HostLaws] : []),
  ];
  return lists.some(({ length }) => length === 0) ? [] : [...new Set(lists.flat())];
}

const hasProvider = ({ RunBy, Machine }: SetUp): boolean => RunBy === 'provider' || Machine === 'rented';

const runners: Record<RunBy, string> = { provider: 'A provider runs this server', you: 'We run this server' };

const machinesOf = ({ RunBy, Host }: SetUp): Record<MachineOwner, string> => ({
  own: RunBy === 'you' ? 'our own machine' : 'its own machine',
  rented: Host ? `a machine of ${Host}` : 'a rented machine',
  undeclared: 'an undeclared machine',
});

/** Returns the sentence as text. */
export function setUpWords(setUp: SetUp): string {
  const under = hasProvider(setUp) ? ` under ${lawsWords(providerLaws(setUp))}` : '';
  return `${runners[setUp.RunBy]} on ${machinesOf(setUp)[setUp.Machine]}${under}, and we are under ${lawsWords(setUp.YourLaws)}.`;
}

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
        words={runners}
        value={RunBy}
        onChange={(next) => change({ RunBy: next })}
      />
      on
      <Choice
        label="Whose machine"
        words={machinesOf(setUp)}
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
