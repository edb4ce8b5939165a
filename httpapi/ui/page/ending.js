// Says how a term ended, and only what the versions of the lease prove.

import {describeRun} from './run.js';
import {clockTolerance, second} from './time.js';

// `alarming` marks the ends that interrupted the holder's work.
export const endings = {
  released: {text: 'released'},
  releasedLate: {text: 'released after it had expired', alarming: true},
  cleared: {text: 'released, or cleared by another client'}, // some electors write no time when they release, and neither does a patch
  clearedUntimed: {text: 'released or cleared, possibly after it expired'},
  expired: {text: 'expired', alarming: true},
  taken: {text: 'taken away before it expired', alarming: true},
  expiredOrTaken: {text: 'expired or taken away', alarming: true},
  acquiredAgain: {text: 'acquired again by the same holder'},
  deleted: {text: 'deleted', alarming: true},
  stoppedLeading: {text: 'stopped leading'}, // the Event does not say why
  unknown: {text: 'not known how it ended'},
  unproven: {text: 'not known whether it still holds the lease'},
};

// endingOf returns how the term of a holder ended. `next` is the term after it.
export function endingOf(term, next) {
  const {run} = next;
  // Only a release writes the record. A holder that a patch has set may have inherited the acquireTime of that run.
  if (run && run.started === term.acquireTime && term.run?.started !== run.started) {
    const ending = next.consecutive && !next.holder && hadExpired(term, next) ? endings.releasedLate : endings.released;
    return {...ending, text: `${ending.text}; ${describeRun(run)}`};
  }
  if (!next.consecutive) return endings.unknown;
  const expired = hadExpired(term, next);
  if (next.holder === term.holder) return next.resumed || expired ? endings.expired : endings.acquiredAgain;
  if (!next.holder && next.stamped) return expired ? endings.releasedLate : endings.released;
  if (expired) return endings.expired;
  if (!next.holder) return expired === false ? endings.cleared : endings.clearedUntimed;
  return expired === false ? endings.taken : endings.expiredOrTaken;
}

// hadExpired returns whether a term had expired when the next one began, or undefined if the times are missing or too close. It follows
// reasonOfTakeover in the Go package holders, which writes the node's log.
function hadExpired(term, next) {
  if (!term.lasts) return false;
  // Both times are by the node's clock, so this is right whatever the holders' clocks say. It may be off by a second.
  const silence = next.written - term.lastWritten;
  if (silence - second >= term.lasts) return true;
  const left = term.lastRenewal - term.skew + term.lasts - changeTime(next);
  if (left <= 0) return true;
  const nearlySilent = silence + clockTolerance >= term.lasts;
  return left > clockTolerance && !nearlySilent ? false : undefined;
}

// changeTime returns when the first version of a term was written, or undefined. The node's clock overrules a holder's that is ahead.
function changeTime({stamped, firstRenewal, skew, written}) {
  if (!stamped) return written;
  return Math.min(firstRenewal - skew, (written ?? Infinity) + second);
}
