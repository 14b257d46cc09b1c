// The files in config/ for systemd: it has nothing to say against them.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { read } from './markdown.ts';

test('systemd takes the units and the user', (context) => {
  if (spawnSync('systemd-analyze', ['--version']).status !== 0) return context.skip('systemd is not installed');
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-units-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  const units = ['holdfast.service', 'holdfast-verify.service', 'holdfast-verify.timer'].map((name) => {
    const file = path.join(dir, name);
    // The program has to be there.
    fs.writeFileSync(file, read(`config/${name}`).replace('/opt/holdfast/bin/holdfast', '/bin/true'));
    return file;
  });
  const dropIn = 'holdfast.service.d/start.conf';
  fs.mkdirSync(path.dirname(path.join(dir, dropIn)));
  fs.writeFileSync(path.join(dir, dropIn), read(`config/${dropIn}`).replace('/opt/holdfast/bin/holdfast', '/bin/true'));
  const checked = spawnSync('systemd-analyze', ['verify', '--man=no', ...units], { encoding: 'utf8' });
  expect(checked.stderr.split('\n').filter((line) => line.includes('holdfast'))).toEqual([]);
  // In tenths; Debian's redis-server.service has 1.2.
  for (const unit of units.filter((file) => file.endsWith('.service'))) {
    const { status, stdout } = spawnSync('systemd-analyze', ['security', '--offline=true', '--threshold=15', unit], {
      encoding: 'utf8',
    });
    expect(status, `${unit}: ${stdout.trim().split('\n').at(-1)}`).toBe(0);
  }
  fs.mkdirSync(path.join(dir, 'root/etc'), { recursive: true });
  fs.writeFileSync(path.join(dir, 'holdfast.conf'), read('config/holdfast.sysusers.conf'));
  const user = spawnSync('systemd-sysusers', [`--root=${path.join(dir, 'root')}`, path.join(dir, 'holdfast.conf')], {
    encoding: 'utf8',
  });
  expect(user.status, user.stderr).toBe(0);
  expect(fs.readFileSync(path.join(dir, 'root/etc/passwd'), 'utf8')).toMatch(
    /^holdfast:.*:\/var\/lib\/holdfast:\/usr\/sbin\/nologin$/m,
  );
});

// systemd notes RemoveIPC for the user, so that one unit's line also empties /dev/shm when the other unit stops.
test.each(['holdfast.service', 'holdfast-verify.service'])('%s leaves the memo of the apply marks alone', (name) => {
  expect(read(`config/${name}`)).not.toMatch(/^(RemoveIPC|DynamicUser)=/m);
});
