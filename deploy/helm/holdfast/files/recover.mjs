// Runs before an upgrade that brings a new recovery order, and deletes the StatefulSets. Helm then makes them again, so
// all pods start together, on their old volumes. A rolling update would never get past the first pod, which is not
// ready until all have the order.
//
// ORDER is the order of this upgrade, and OLD_ORDER the one that is installed. STATEFUL_SETS lists their paths in the
// API. ACCOUNT_DIR has the service account's token, and the API's CA.
import { once } from 'node:events';
import fs from 'node:fs';
import https from 'node:https';
import process from 'node:process';
import { text } from 'node:stream/consumers';

const { ORDER, OLD_ORDER, STATEFUL_SETS, ACCOUNT_DIR, KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT } = process.env;

async function remove(path) {
  const request = https.request({
    method: 'DELETE',
    host: KUBERNETES_SERVICE_HOST,
    port: KUBERNETES_SERVICE_PORT,
    path: `${path}?propagationPolicy=Background`,
    ca: fs.readFileSync(`${ACCOUNT_DIR}/ca.crt`),
    headers: { authorization: `Bearer ${fs.readFileSync(`${ACCOUNT_DIR}/token`, 'utf8').trim()}` },
  });
  const [response] = await once(request.end(), 'response');
  const answer = await text(response);
  // An earlier try of this upgrade may have deleted it.
  if (![200, 202, 404].includes(response.statusCode))
    throw new Error(`DELETE ${path}: ${response.statusCode} ${answer}`);
  console.log(`${path} is deleted, and its claims stay.`);
}

try {
  if (ORDER === OLD_ORDER) console.log('The pods have this order already.');
  else for (const path of STATEFUL_SETS.split(' ')) await remove(path);
} catch (error) {
  // Helm shows this on one line, where the whole error would bury its message.
  console.error(`The StatefulSets could not be deleted: ${error.message}. Repair that, and repeat the upgrade.`);
  process.exitCode = 1;
}
