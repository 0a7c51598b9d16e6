/** Converts custody answers to the shapes of the API. */

import type { Rating as ApiRating } from '@lockholm/base/aws/shapes/lockholm';
import type { Reader } from '@lockholm/base/aws/shapes/lockholm/custody';
import type { RatedParty, Rating } from './report.ts';

export const toApiRating = ({ level, answer, how, limit, obtain, use, by }: Rating): ApiRating => ({
  Level: level,
  Answer: answer,
  How: how,
  ...(limit && { Limit: limit }),
  ...(obtain && use && { Obtain: obtain, Use: use }),
  ...(by && { By: by }),
});

export const toReader = (party: RatedParty): Reader => ({
  Actor: party.actor,
  Name: party.name,
  Role: party.role,
  Group: party.group,
  IsMain: party.isMain,
  ...toApiRating(party),
});
