import { refused } from '@lockholm/audit-verifier/approvals/quorum';
import { structure, text } from '@lockholm/base/aws/operator-shapes';
import { ADDITIONAL_MAX } from '@lockholm/platform/audit/event-body';
import { joinChanges } from '@lockholm/platform/database/table';
import { actionTable } from '@lockholm/platform/service/custodians/actions';
import { copyEventTo } from '@lockholm/platform/service/custodians/copy-event';
import { rulesTable } from '@lockholm/platform/service/custodians/rules';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { type GateParts, loadRules, noCustodians, signedFile } from '../gate.ts';

/**
 * Records a reviewer's signed finding on an action that was run with multi-party approval. A finding cannot
 * be replaced.
 */
export const reviewAction = (parts: GateParts) =>
  operatorOperation({
    name: 'ReviewAction',
    input: structure({ Finding: signedFile }),
    output: structure({ Reviewer: text }),
    readOnly: false,
    audit: [],
    async run({ Finding }, call) {
      const { parseSignedFile } = await import('@lockholm/audit-verifier/approvals/signed-file');
      const { verifyFinding } = await import('@lockholm/audit-verifier/approvals/signers');
      const file = parseSignedFile(Finding);
      const { id } = file.statement;
      call.record.additionalEventData = { request: id };
      if (file.finding === undefined) throw refused('This file is a request, not a finding.');
      const rules = await loadRules(parts);
      if (rules === undefined) throw noCustodians();
      const action = await parts.rows.get(actionTable, id);
      if (action === undefined) throw refused(`This server has not run an action ${id}.`);
      if (action.value.review) throw refused(`${action.value.review.name} has reviewed this action already.`);
      const review = {
        ...verifyFinding(file, action.value, rules.value.rules),
        ...file.finding,
        time: call.time,
      };
      // Include the original request, which the finding's signature covers. A verifier that reads only new
      // log entries needs it here.
      const { statement, signatures, approvers } = action.value;
      const evidence = { request: id, review, approval: { statement, signatures, approvers } };
      if (Buffer.byteLength(JSON.stringify(evidence)) > ADDITIONAL_MAX)
        throw refused('The finding and its request are too long for one entry of the log. Shorten the note.');
      call.record.additionalEventData = evidence;
      await copyEventTo(action.value.accounts, call, parts.rows);
      await call.commit(
        joinChanges(actionTable.update(action, { ...action.value, review }), rulesTable.expect(rules)),
      );
      return { Reviewer: review.name };
    },
  });
