// Condenses the versions of a lease into terms, oldest first. A term is a time in which one holder, or none, had it without a break.

const maxTerms = 100;

// addVersion appends a version of the lease. `consecutive` means that no version is missing before it.
export function addVersion(terms, {holder, acquireTime, renewTime, lasts, skew, revision}, consecutive) {
  const time = renewTime || terms.at(-1)?.lastRenewal;
  if (!time) return;
  append(terms, {
    holder, acquireTime, lasts, skew, consecutive,
    untimed: !holder && time === terms.at(-1)?.lastRenewal, // given back, and the version does not say when
    firstRenewal: time, lastRenewal: time, // by the holder's clock
    firstRevision: revision, lastRevision: revision,
    longestPause: 0,
  });
}

// mergeTerms adds other terms of the same lease, which may overlap.
export function mergeTerms(terms, others) {
  const all = [...terms.splice(0), ...others];
  all.sort((a, b) => a.firstRevision - b.firstRevision || b.consecutive - a.consecutive);
  for (const term of all) append(terms, term);
}

function append(terms, next) {
  const last = terms.at(-1);
  if (last?.holder === next.holder && last.acquireTime === next.acquireTime) {
    const pause = next.consecutive ? next.firstRenewal - last.lastRenewal : 0;
    const expired = last.holder && last.lasts && pause > last.lasts;
    if (!expired) {
      extend(last, next, pause);
      return;
    }
    next.resumed = true; // it began with its first renewal, whatever acquireTime says
  }
  terms.push(next);
  if (terms.length > maxTerms) terms.shift();
}

function extend(term, {lastRevision, lastRenewal, lasts, skew, longestPause}, pause) {
  term.longestPause = Math.max(term.longestPause, longestPause, pause);
  if (lastRevision > term.lastRevision) Object.assign(term, {lastRevision, lastRenewal, lasts, skew});
  else term.skew ||= skew;
}
