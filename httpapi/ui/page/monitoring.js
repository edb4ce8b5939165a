// Asks the node which leases it still monitors although they were deleted or lost their label. Only its metrics tell.

import {getText} from './api.js';

// Names and namespaces have no characters that the format escapes.
const series = /^leasehold_lease_label_lost\{lease="([^"/]+\/[^"]+)",monitor="(true|job)"\} 1$/gm;

// readLostLabels returns the value of each lost label, by the key of its lease.
export async function readLostLabels() {
  const metrics = await getText('/metrics');
  return new Map([...metrics.matchAll(series)].map(([, key, monitor]) => [key, monitor]));
}
