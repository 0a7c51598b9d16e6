/** The input steps of the Create key wizard: type and origin, labels, administrators and users. */

import Checkbox from '@cloudscape-design/components/checkbox';
import FormField from '@cloudscape-design/components/form-field';
import Multiselect from '@cloudscape-design/components/multiselect';
import RadioGroup from '@cloudscape-design/components/radio-group';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { type KeySpecProperties, keySpecs } from '../../../../src/base/aws/key-specs.ts';
import type { KeySpec, KeyUsageType, OriginType } from '../../api/kms.ts';
import { type DraftProps, Fields, MANY_CHOICES, SelectField, TextField } from '../../components/fields.tsx';
import { PairsField, tagErrors } from '../../components/pairs-field.tsx';
import { Prose } from '../../components/prose.tsx';
import { inWords } from '../../components/state.tsx';
import { useBackends } from '../../hsms/queries.ts';
import { storeProblem } from '../../usability/problems.ts';
import { UsabilityAlert } from '../../usability/usability.tsx';
import { AliasField } from '../alias-field.tsx';
import { origins } from '../key.tsx';
import type { KeyDraft, Principals } from './draft.ts';
import { usePrincipals } from './principals.ts';

type StepProps = DraftProps<KeyDraft> & {
  /** Why the user cannot leave the step. */
  readonly problem?: string | undefined;
};

export const usages: Readonly<Record<KeyUsageType, string>> = {
  ENCRYPT_DECRYPT: 'Encrypt and decrypt',
  SIGN_VERIFY: 'Sign and verify',
  GENERATE_VERIFY_MAC: 'Generate and verify MACs',
  KEY_AGREEMENT: 'Key agreement',
  ENCAPSULATE_DECAPSULATE: 'Encapsulate and decapsulate',
};

const originChoices = [
  { value: 'AWS_KMS', description: 'KMS creates and stores the key material.' },
  { value: 'EXTERNAL', description: 'You create the key material, keep a copy, and import it into KMS.' },
  {
    value: 'AWS_CLOUDHSM',
    description: 'Your HSMs create and use the key material. You can disconnect them from KMS.',
  },
] as const;

/** Returns the properties of a key spec. */
const rowOf = (spec: KeySpec): KeySpecProperties => keySpecs[spec];
const specsFor = (usage: KeyUsageType) =>
  (Object.keys(keySpecs) as KeySpec[]).filter(
    (spec) => rowOf(spec).supported && usage in rowOf(spec).algorithms,
  );

/** The spec that is preselected for a usage, if that is not its first one. */
const defaultSpecs: Readonly<Partial<Record<KeyUsageType, KeySpec>>> = {
  GENERATE_VERIFY_MAC: 'HMAC_256',
  ENCAPSULATE_DECAPSULATE: 'ML_KEM_768',
};

/** The origin decides who can obtain the key, so only the user changes it, even if the spec rules it out. */
export const originError = ({ spec, origin }: KeyDraft): string | undefined =>
  rowOf(spec).origins.includes(origin)
    ? undefined
    : `A key of the spec ${spec} cannot have this origin. Choose another origin, or another usage or spec.`;

export function TypeStep({ draft, change, problem }: StepProps) {
  const conflict = originError(draft);
  return (
    <Fields>
      <SelectField
        label="Usage"
        choices={Object.entries(usages).map(([value, label]) => ({ value: value as KeyUsageType, label }))}
        value={draft.usage}
        onChange={(usage) => change({ usage, spec: defaultSpecs[usage] ?? specsFor(usage)[0] ?? draft.spec })}
      />
      <SelectField
        label="Key spec"
        description="Buckets and volumes need SYMMETRIC_DEFAULT."
        choices={specsFor(draft.usage).map((value) => ({ value, label: value }))}
        value={draft.spec}
        onChange={(spec) => change({ spec })}
      />
      <FormField label="Origin of the key material" errorText={conflict}>
        <RadioGroup
          items={originChoices.map((choice) => ({
            ...choice,
            label: origins[choice.value],
            disabled: !rowOf(draft.spec).origins.includes(choice.value),
          }))}
          value={draft.origin}
          onChange={({ detail }) =>
            change({
              origin: detail.value as OriginType,
              ...(detail.value === 'AWS_CLOUDHSM' && { isMultiRegion: false }),
            })
          }
        />
      </FormField>
      {draft.origin === 'AWS_CLOUDHSM' ? (
        <StoreField draft={draft} change={change} problem={conflict ? undefined : problem} />
      ) : (
        <Checkbox
          checked={draft.isMultiRegion}
          onChange={({ detail }) => change({ isMultiRegion: detail.checked })}
        >
          Allow replicas in other Regions
        </Checkbox>
      )}
    </Fields>
  );
}

function StoreField({ draft, change, problem }: StepProps) {
  const backends = useBackends();
  const { data: stores = [], error } = backends.stores;
  if (error)
    return (
      <TextField
        label="Key store ID"
        description={<Prose>{`The key stores could not be listed. ${error.message}`}</Prose>}
        errorText={problem}
        value={draft.storeId}
        onChange={(text) => change({ storeId: text.trim() })}
      />
    );
  const chosen = stores.find((store) => store.CustomKeyStoreId === draft.storeId);
  return (
    <SpaceBetween size="s">
      <SelectField
        label="Key store"
        description="It must be connected. To create one, see Custom key stores."
        errorText={problem}
        choices={stores
          .filter((store) => store.CustomKeyStoreType === 'AWS_CLOUDHSM')
          .map((store) => ({
            value: store.CustomKeyStoreId ?? '',
            label: store.CustomKeyStoreName ?? '',
            description: storeProblem(store, backends)?.title ?? inWords(store.ConnectionState),
            disabled: storeProblem(store, backends)?.kind === 'unusable',
          }))}
        value={draft.storeId}
        onChange={(storeId) => change({ storeId })}
      />
      {chosen && <UsabilityAlert problem={storeProblem(chosen, backends)} />}
    </SpaceBetween>
  );
}

export const LabelsStep = ({ draft, change }: StepProps) => (
  <Fields>
    <AliasField
      label="Alias"
      description="The name by which you and your applications find the key."
      value={draft.alias}
      onChange={(alias) => change({ alias })}
    />
    <TextField
      label="Description"
      value={draft.description}
      onChange={(description) => change({ description })}
    />
    <PairsField name="Tag" errorsOf={tagErrors} pairs={draft.tags} onChange={(tags) => change({ tags })} />
  </Fields>
);

export const AdministratorsStep = ({ draft, change }: StepProps) => (
  <Fields>
    <PrincipalsField
      label="Key administrators"
      value={draft.administrators}
      onChange={(administrators) => change({ administrators })}
    />
    <Checkbox checked={draft.canDelete} onChange={({ detail }) => change({ canDelete: detail.checked })}>
      Allow administrators to delete this key
    </Checkbox>
  </Fields>
);

export const UsersStep = ({ draft, change }: StepProps) => (
  <Fields>
    <PrincipalsField label="Key users" value={draft.users} onChange={(users) => change({ users })} />
  </Fields>
);

interface PrincipalsFieldProps {
  readonly label: string;
  readonly value: Principals;
  readonly onChange: (value: Principals) => void;
}

/** Chooses among the account's users and roles, and takes any other ARN as text. */
export function PrincipalsField({ label, value, onChange }: PrincipalsFieldProps) {
  const { options, error, isPending, errorOf } = usePrincipals();
  return (
    <SpaceBetween size="l">
      <FormField
        label={label}
        warningText={
          error && <Prose>{`The list is incomplete, but you can enter ARNs below. ${error.message}`}</Prose>
        }
      >
        <Multiselect
          placeholder="Choose users and roles"
          options={options}
          selectedOptions={value.chosen.map(
            (arn) => options.find((option) => option.value === arn) ?? { value: arn },
          )}
          onChange={({ detail }) =>
            onChange({ ...value, chosen: detail.selectedOptions.map((option) => option.value ?? '') })
          }
          statusType={isPending ? 'loading' : 'finished'}
          loadingText="Loading users and roles"
          empty="No users or roles were found."
          filteringType="auto"
          filteringAriaLabel="Find users and roles"
          virtualScroll={options.length > MANY_CHOICES}
        />
      </FormField>
      <TextField
        label="Other principals"
        description="The ARNs of users, roles or other accounts, separated by spaces."
        errorText={errorOf(value)}
        value={value.typed}
        onChange={(typed) => onChange({ ...value, typed })}
      />
    </SpaceBetween>
  );
}
