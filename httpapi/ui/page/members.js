// The top of the page: whether the cluster serves, and whether it can bear a failure.

import {explainFailure, get} from './api.js';
import {$, fill, setText} from './dom.js';
import {second} from './time.js';

const interval = 3 * second;
const timeout = 8 * second; // a node without a quorum says so after 5 s
const roles = {leader: 'leads', voter: 'follows', 'non-voter': 'follows without a vote', awaited: 'has not joined yet'};

// followMembers runs until the signal aborts or the user lacks the right. It has one request under way at most.
export async function followMembers(signal) {
  signal.addEventListener('abort', () => draw({}));
  while (!signal.aborted) {
    if (!document.hidden) {
      const inTime = AbortSignal.any([signal, AbortSignal.timeout(timeout)]);
      const {members, error} = await get('/leasehold/v1/members', {}, inTime).catch(error => ({error}));
      if (signal.aborted) return;
      draw(error ? explain(error) : summarize(members), members);
      if (error?.code === 403) return;
    }
    await new Promise(resolve => setTimeout(resolve, interval));
  }
}

const isSilent = ({role, responding}) => role !== 'awaited' && !responding;

function summarize(members) {
  const leader = members.find(({role}) => role === 'leader')?.id ?? 'no member';
  const voters = members.filter(({role}) => role === 'leader' || role === 'voter');
  const spare = voters.filter(({responding}) => responding).length - (Math.floor(voters.length / 2) + 1);
  const silent = members.filter(isSilent).map(({id}) => id);
  if (!silent.length) {
    const margin = spare > 0 ? `The cluster can lose ${spare} of ${voters.length} voters.` : 'The cluster cannot lose a voter.';
    return {text: `All members respond and ${leader} leads. ${margin}`};
  }
  const who = `${silent.join(', ')} ${silent.length > 1 ? 'do' : 'does'} not respond`;
  if (spare < 0) return {kind: 'expired', text: `${who}: nothing can be renewed.`};
  const margin = spare > 0 ? `${spare} more may fail.` : 'If one more fails, nothing can be renewed.';
  return {kind: 'risk', text: `${who}; ${leader} leads. ${margin}`};
}

function explain(error) {
  if (error.code === 401) return {};
  if (error.code === 403) return {text: 'To see the members, you need permission to get /leasehold/v1/members.'};
  return {kind: 'expired', text: explainFailure(error)};
}

function draw({kind = '', text = ''}, members = []) {
  $('verdict').className = kind;
  setText($('verdict'), text);
  fill($('members'), 'member', members, (item, member) => {
    const lag = member.behind > 100 ? `, ${member.behind} entries behind` : '';
    item.className = isSilent(member) ? 'expired' : '';
    setText(item, `${member.id} ${isSilent(member) ? 'does not respond' : roles[member.role] + lag}`);
  });
}
