/**
 * The button and dialog that delete a user, a group, a role or a managed policy. The dialog lists every
 * step first.
 */

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useNavigate } from 'react-router';
import { hasCode } from '../api/error.ts';
import { useIdentity } from '../api/session.ts';
import { DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify, warn } from '../components/notifications.tsx';
import {
  planGroupDeletion,
  planPolicyDeletion,
  planRoleDeletion,
  planUserDeletion,
  type Step,
  type Steps,
} from './deletion-plans.ts';
import { useRoleSessions } from './role-sessions.tsx';

const kinds = {
  users: {
    noun: 'user',
    plan: planUserDeletion,
    effect:
      'Programs that sign with the user’s access keys stop working. This cannot be undone: policies that name this user do not apply to a new one of the same name.',
  },
  groups: {
    noun: 'group',
    plan: planGroupDeletion,
    effect:
      'The group’s users are kept, but what its policies allow or deny no longer applies to them. This cannot be undone.',
  },
  roles: {
    noun: 'role',
    plan: planRoleDeletion,
    effect:
      'The role’s sessions end. This cannot be undone: policies that name this role do not apply to a new one of the same name.',
  },
  policies: {
    noun: 'policy',
    plan: planPolicyDeletion,
    effect: 'No user, group or role has this policy. Its deletion cannot be undone.',
  },
};

interface EntityProps {
  readonly kind: keyof typeof kinds;
  /** The entity's name, or a policy's ARN. */
  readonly id: string;
}

export const DeleteEntityButton = (entity: EntityProps) => (
  <DialogButton text={`Delete ${kinds[entity.kind].noun}`}>
    {(onClose) => <DeleteEntity {...entity} onClose={onClose} />}
  </DialogButton>
);

/**
 * Runs a deletion. It tries the last step first: IAM answers DeleteConflict only to a caller who may delete
 * the entity, so any other caller fails before a part is removed.
 */
async function runSteps({ parts, last }: Steps, onDone: (step: Step) => void): Promise<void> {
  try {
    await last.run();
    return;
  } catch (error) {
    if (!hasCode(error, 'DeleteConflict')) throw error;
  }
  for (const part of parts) {
    await part.run();
    onDone(part);
  }
  await last.run();
}

function DeleteEntity({ kind, id, onClose }: EntityProps & DialogProps) {
  const { noun, plan, effect } = kinds[kind];
  const navigate = useNavigate();
  const { arn } = useIdentity();
  const query = useQuery({ queryKey: ['deletion', kind, id], queryFn: () => plan(id, arn), gcTime: 0 });
  const sessions = useRoleSessions(kind === 'users' ? id : undefined);
  const [done, setDone] = useState<readonly string[]>([]);
  const steps = query.isSuccess && 'last' in query.data ? query.data : undefined;
  const all = steps ? [...steps.parts, steps.last] : [];
  // After a failure the plan is reloaded, and no longer has the steps that are done.
  const descriptions = new Set([...done, ...all.map(({ description }) => description)]);

  async function onSubmit(): Promise<void> {
    if (steps === undefined) return;
    await sessions.requireListed();
    await runSteps(steps, ({ description }) => setDone((before) => [...before, description])).catch(
      (error: unknown) => {
        // The user may be gone although the answer is lost, and the offer then disappears.
        if (sessions.notRevoked) warn(sessions.notRevoked);
        throw error;
      },
    );
    // Sessions are revoked after the deletion, when the user can no longer begin new ones.
    const remaining = await sessions.revokeChosen();
    if (remaining) warn(`The ${noun} was deleted. ${remaining}`);
    else notify(`The ${noun} was deleted.`);
    await navigate(`/access/${kind}`, { replace: true });
  }

  return (
    <ActionModal
      title={`Delete ${id.split('/').at(-1)}`}
      submitText={`Delete ${noun}`}
      listPath={`/access/${kind}`}
      disabled={steps === undefined || query.isFetching || sessions.isLoading}
      command={[...all.map(({ command }) => command), ...sessions.commands]}
      onSubmit={onSubmit}
      onClose={onClose}
    >
      <div>
        <Loaded query={query}>{(found) => ('refusal' in found ? found.refusal : effect)}</Loaded>
        {descriptions.size > 0 && (
          <ol>
            {[...descriptions].map((text) => (
              <li key={text}>{done.includes(text) ? `${text} (done)` : text}</li>
            ))}
          </ol>
        )}
      </div>
      {steps && sessions.offer}
    </ActionModal>
  );
}
