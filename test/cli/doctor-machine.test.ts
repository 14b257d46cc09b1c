import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { keyFacts } from '../../src/cli/doctor-machine.ts';
import { DataFiles } from '../../src/log/disk/data-files.ts';
import { underChurn } from '../lib/churn.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { logKeys } from '../log/disk/log-forms.ts';

test('doctor finds the keys of snapshots while the node deletes others', async () => {
  const dir = tempDir();
  const keys = logKeys('encrypted');
  fs.mkdirSync(path.join(dir, 'fetched/1'), { recursive: true });
  const file = await new DataFiles(keys).grow(path.join(dir, 'fetched/1/data'), 0);
  await file.finish();
  await file.close();
  await underChurn(path.join(dir, 'fetched'), () =>
    expect(keyFacts(dir, keys)).toMatchObject({ fileIds: ['k1'], error: undefined }),
  );
});
