/**
 * The form on the comparison page that asks who runs the server, on whose machine, and in which
 * jurisdictions. The custody report depends on these answers. Until they are saved, they only affect a
 * preview.
 */
import FormField from '@cloudscape-design/components/form-field';
import Multiselect from '@cloudscape-design/components/multiselect';
import Select, { type SelectProps } from '@cloudscape-design/components/select';
import {
  allJurisdictions,
  COMPANY_COUNTRIES,
  jurisdictionName,
  YOUR_COUNTRIES,
} from '../../../src/custody-rules/jurisdictions.ts';
import {
  hasProvider,
  jurisdictionListText,
  providerJurisdictions,
} from '../../../src/custody-rules/set-up-text.ts';
import type { SetUp } from '../api/lockholm.ts';

/** The options for the choice of a jurisdiction. */
const jurisdictions: readonly SelectProps.Option[] = allJurisdictions
  .toSorted((a, b) => jurisdictionName(a).localeCompare(jurisdictionName(b)))
  .map((jurisdiction) => ({
    value: jurisdiction,
    label: jurisdictionListText([jurisdiction]),
    filteringTags: [jurisdictionName(jurisdiction)],
  }));

interface QuestionsProps {
  readonly setUp: SetUp;
  /** Whether it is known who runs the server. Otherwise `RunBy` is only the assumption of a provider. */
  readonly hasRunner: boolean;
  readonly onChange: (setUp: SetUp) => void;
  readonly onRunnerChosen: () => void;
}

export function SetUpQuestions({ setUp, hasRunner, onChange, onRunnerChosen }: QuestionsProps) {
  const { RunBy, Machine, Host, YourJurisdictions } = setUp;
  const theirs = providerJurisdictions(setUp);
  // One question sets the jurisdictions of both the operator and the hosting provider.
  const change = (part: Partial<SetUp>, all = theirs) =>
    onChange({ ...setUp, OperatorJurisdictions: all, HostJurisdictions: all, ...part });
  const isProviders = hasRunner && RunBy === 'provider';
  const asksAboutProvider = hasRunner && hasProvider(setUp);
  return (
    <fieldset className="set-up" aria-label="Your deployment">
      <Choice
        label="Who runs this server?"
        words={{ you: 'We do', provider: 'A provider' }}
        value={hasRunner ? RunBy : undefined}
        onChange={(next) => {
          onRunnerChosen();
          change({ RunBy: next });
        }}
      />
      <Choice
        label="Where does the machine stand?"
        words={{
          own: isProviders ? 'On the provider’s premises' : 'On our premises',
          rented: Host ?? 'In a cloud or data centre',
        }}
        value={Machine === 'undeclared' ? undefined : Machine}
        onChange={(next) => change({ Machine: next })}
      />
      <JurisdictionChoice
        label="Your jurisdictions"
        value={YourJurisdictions}
        onChange={(next) => onChange({ ...setUp, YourJurisdictions: next })}
      />
      {asksAboutProvider && (
        <JurisdictionChoice
          label="The provider’s jurisdictions"
          value={theirs}
          onChange={(next) => change({}, next)}
        />
      )}
      <small>
        List {YOUR_COUNTRIES}.{asksAboutProvider && ` For the provider, list ${COMPANY_COUNTRIES}.`}
      </small>
    </fieldset>
  );
}

interface ChoiceProps<Value> {
  readonly label: string;
  /** Undefined if the question is not answered. */
  readonly value: Value | undefined;
  readonly onChange: (value: Value) => void;
}

const Choice = <Value extends string>({
  label,
  words,
  value,
  onChange,
}: ChoiceProps<Value> & { readonly words: Record<Value, string> }) => (
  <FormField label={label}>
    <Select
      placeholder="Choose"
      options={Object.entries<string>(words).map(([each, text]) => ({ value: each, label: text }))}
      selectedOption={value === undefined ? null : { value, label: words[value] }}
      onChange={({ detail }) => onChange(detail.selectedOption.value as Value)}
    />
  </FormField>
);

const JurisdictionChoice = ({ label, value = [], onChange }: ChoiceProps<readonly string[]>) => (
  <FormField label={label}>
    <Multiselect
      placeholder="Choose"
      deselectAriaLabel={({ label: law }) => `Remove ${law}`}
      keepOpen={false}
      filteringType="auto"
      filteringAriaLabel="Find a country"
      filteringPlaceholder="Find a country"
      expandToViewport
      options={jurisdictions}
      selectedOptions={value.map((each) => ({ value: each, label: jurisdictionListText([each]) }))}
      onChange={({ detail }) => onChange(detail.selectedOptions.flatMap((option) => option.value ?? []))}
    />
  </FormField>
);
