/**
 * The Create key wizard. It validates each step, shows a review, and then creates the KMS key and its alias.
 */

import Button from '@cloudscape-design/components/button';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Wizard from '@cloudscape-design/components/wizard';
import { useState } from 'react';
import { useNavigate, useSearchParams } from 'react-router';
import { hasCode } from '../../api/error.ts';
import { aliasError } from '../../components/checks.ts';
import { CodeBlock, EquivalentCommand } from '../../components/code.tsx';
import { Details } from '../../components/details.tsx';
import { SubmissionContext, useDraft } from '../../components/fields.tsx';
import { SubmitError, useSubmit } from '../../components/form.tsx';
import { Page } from '../../components/page.tsx';
import { filled, tagErrors } from '../../components/pairs-field.tsx';
import { ALIAS_EXISTS } from '../alias-field.tsx';
import { keyPath, origins } from '../key.tsx';
import { createKey, useRootArn } from './creation.ts';
import { arnsOf, commandOf, emptyDraft, type KeyDraft, type Principals, policyOf } from './draft.ts';
import { usePrincipals } from './principals.ts';
import { AdministratorsStep, LabelsStep, originError, TypeStep, UsersStep, usages } from './steps.tsx';

/** The step with the alias and the tags, whose fields show their own errors. */
const LABELS_STEP = 1;

/** Returns the validation error of each step, if any. */
const problemsOf = (
  draft: KeyDraft,
  principalsError: (principals: Principals) => string | undefined,
): readonly (string | undefined)[] => [
  originError(draft) ??
    (draft.origin === 'AWS_CLOUDHSM' && draft.storeId === '' ? 'Choose a key store.' : undefined),
  aliasError(draft.alias),
  principalsError(draft.administrators),
  principalsError(draft.users),
];

/**
 * Returns the initial input. The URL may preselect the origin: `?origin=EXTERNAL` or
 * `?origin=AWS_CLOUDHSM&store=ID`.
 */
function initialDraft(search: URLSearchParams): KeyDraft {
  const origin = search.get('origin');
  return origin === 'EXTERNAL' || origin === 'AWS_CLOUDHSM'
    ? { ...emptyDraft, origin, storeId: search.get('store') ?? '' }
    : emptyDraft;
}

export function CreateKeyPage() {
  const navigate = useNavigate();
  const root = useRootArn();
  const initial = initialDraft(useSearchParams()[0]);
  const [draft, change] = useDraft(initial);
  // `isChecked` is set once the user has tried to leave an invalid step. Only then is the error shown.
  const [{ step, isChecked }, setProgress] = useState({ step: 0, isChecked: false });
  const { mutate, error, isPending, reset } = useSubmit(
    async () => navigate(keyPath(await createKey(draft, root)), { replace: true }),
    JSON.stringify(draft) !== JSON.stringify(initial),
  );
  if (hasCode(error, ALIAS_EXISTS) && step !== LABELS_STEP)
    setProgress({ step: LABELS_STEP, isChecked: true });
  const problems = problemsOf(draft, usePrincipals().errorOf);
  const props = { draft, change, problem: isChecked ? problems[step] : undefined };

  function goTo(wanted: number): void {
    const blocked = problems
      .map(
        (problem, i) =>
          problem ??
          (i === LABELS_STEP && draft.tags.some((tag) => tagErrors(tag, draft.tags).some(Boolean))),
      )
      .slice(0, wanted)
      .findIndex(Boolean);
    setProgress(blocked === -1 ? { step: wanted, isChecked: false } : { step: blocked, isChecked: true });
    if (error) reset();
  }

  return (
    <Page title="Create key" parents={[{ text: 'Customer managed keys', path: '/keys' }]}>
      <Wizard
        activeStepIndex={step}
        allowSkipTo
        submitButtonText="Create key"
        isLoadingNextStep={isPending}
        customPrimaryActions={isPending && <PendingButtons />}
        onNavigate={({ detail }) => goTo(detail.requestedStepIndex)}
        onCancel={() => void navigate('/keys')}
        // The lists of principals may have arrived after the user left their steps.
        onSubmit={() => (problems.some(Boolean) ? goTo(step) : mutate())}
        steps={[
          {
            title: 'Type and origin',
            description: 'These cannot be changed later.',
            content: <TypeStep {...props} />,
          },
          {
            title: 'Labels',
            isOptional: true,
            content: (
              <SubmissionContext value={{ error, reset }}>
                <LabelsStep {...props} />
              </SubmissionContext>
            ),
          },
          {
            title: 'Administrators',
            isOptional: true,
            description:
              'They manage the key. They can change its policy and create grants, and so give themselves any permission.',
            content: <AdministratorsStep {...props} />,
          },
          {
            title: 'Users',
            isOptional: true,
            description: 'They use the key, directly or through buckets and volumes.',
            content: <UsersStep {...props} />,
          },
          { title: 'Review', content: <Review draft={draft} root={root} error={error} /> },
        ]}
      />
    </Page>
  );
}

/** Replaces the wizard's buttons while the key is created, because its own Cancel cannot be disabled. */
const PendingButtons = () => (
  <SpaceBetween direction="horizontal" size="xs">
    <Button variant="link" disabled>
      Cancel
    </Button>
    <Button disabled>Previous</Button>
    <Button variant="primary" loading>
      Create key
    </Button>
  </SpaceBetween>
);

const Review = ({
  draft,
  root,
  error,
}: {
  readonly draft: KeyDraft;
  readonly root: string;
  readonly error: Error | null;
}) => (
  <SpaceBetween size="l">
    <Details
      title="New key"
      description="The account's root user has full access to the key, and IAM policies can give access to more principals."
      items={{
        Alias: draft.alias || 'None',
        Usage: usages[draft.usage],
        'Key spec': draft.spec,
        Origin: origins[draft.origin],
        'Key store': draft.origin === 'AWS_CLOUDHSM' && draft.storeId,
        Replicas: draft.isMultiRegion && 'Allowed',
        Administrators: arnsOf(draft.administrators).join(' ') || 'None',
        Users: arnsOf(draft.users).join(' ') || 'None',
        Description: draft.description,
        Tags: filled(draft.tags)
          .map((pair) => pair.join(' = '))
          .join(', '),
      }}
    />
    <ExpandableSection headerText="Key policy">
      <CodeBlock name="policy">{JSON.stringify(policyOf(draft, root), null, 2)}</CodeBlock>
    </ExpandableSection>
    <EquivalentCommand command={commandOf(draft, root)} />
    {error && <SubmitError error={error} listPath="/keys" />}
  </SpaceBetween>
);
