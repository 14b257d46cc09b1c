// Directives by which `holdfast start` founds a cluster.
import { bool, int, text, textList } from './config-kinds.ts';

export const startDirectives = {
  'cluster-name': text('', {
    group: 'cluster',
    scope: 'compared',
    form: /^[A-Za-z0-9_.-]{0,128}$/,
    expected: 'a name of up to 128 letters, digits, ., - and _',
    docs:
      'Name under which the backups of this cluster stand in the object store; unlike the id, it survives a restore. ' +
      'Clusters that share a store need different names. restore-if-empty finds its backup by this name.',
  }),
  'cluster-size': int(0, 0, 9, {
    group: 'cluster',
    scope: 'node',
    docs:
      'Number of members that holdfast start founds a cluster with: the first of peers, by their names. 0: all of ' +
      'peers. Later, holdfast resize changes the size; raise this number before the cluster grows beyond it.',
  }),
  'restore-if-empty': bool(false, {
    group: 'cluster',
    scope: 'node',
    docs:
      'yes: if all members are empty, holdfast start restores the newest backup with this cluster-name. Writes that ' +
      'were not archived are lost. Set it only where no earlier instance of the cluster can still run.',
  }),
  'replaces-cluster': textList([], {
    group: 'cluster',
    scope: 'node',
    docs:
      'Ids of clusters that are gone for good, and whose place this one takes in the object store. It is needed for ' +
      'restore-to-moment if all directories are lost, for restore-if-empty if the backup has no name, and after ' +
      'holdfast restore. Never set it for a trial. It concerns no other cluster, so it may stay set.',
  }),
  'restore-to-moment': textList([], {
    group: 'cluster',
    scope: 'node',
    docs:
      'The id of a cluster, and a time or a log entry: holdfast start replaces that cluster by a new one that begins ' +
      'with its backup of that moment. It acts once all founders run with it, and on no other cluster, so it may stay ' +
      'set. It is your word that no other member of the old cluster will run again. Two words may follow. With ' +
      'users-of-moment, logins that were revoked since come back. With ignore-checkpoints, the restore goes past ' +
      'checkpoints that its replay does not match.',
  }),
  'restore-from-survivor': textList([], {
    group: 'cluster',
    scope: 'node',
    docs:
      'The id of a cluster, the name of a member, and optionally a time or a log entry: like restore-to-moment, but ' +
      "the new cluster begins with that member's data. Writes that never reached it are lost. The same two " +
      'words may follow.',
  }),
};
