// Questions between members: who is waited for and how long, lost and repeated messages, restarts, and other releases.
import { expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import { ANSWER_MS_MAX, type AskOptions, type Outcome, PeerQuestions } from '../../src/server/peer-questions.ts';
import { COUNT, TEXT, type Topic } from '../../src/server/peer-topics.ts';
import { encodeCounted } from '../../src/server/pubsub/messages.ts';
import { ManualNode } from './manual-node.ts';

const ADD: Topic<number, number> = { name: 'add', question: COUNT, answer: COUNT, acts: true };

interface Parcel {
  readonly from: number;
  readonly to: number;
  readonly bytes: Uint8Array;
}

/** Node 1 asks. Nodes 2 and 3 add each question to a sum, and answer that. */
class Group {
  readonly clock = ManualNode.leader().clock;
  readonly sums: Record<number, number> = { 2: 0, 3: 0 };
  readonly warnings: object[] = [];
  readonly nodes = new Map<number, PeerQuestions>();
  /** Messages that `holds` has kept from arriving. */
  readonly held: Parcel[] = [];
  holds: (parcel: Parcel) => boolean = () => false;

  constructor() {
    for (const id of [1, 2, 3]) this.start(id, 7);
  }

  get asker(): PeerQuestions {
    return this.nodes.get(1)!;
  }

  start(id: number, boot: number): void {
    const node = new PeerQuestions({
      clock: this.clock,
      log: { info: () => undefined, warn: (fields) => void this.warnings.push(fields) },
      boot: () => boot,
      send: (to, bytes) => {
        const parcel = { from: id, to, bytes };
        if (this.holds(parcel)) this.held.push(parcel);
        else this.deliver(parcel);
      },
      flush: () => undefined,
    });
    this.nodes.set(id, node);
    if (id === 1) this.connect(MACHINE_VERSION, MACHINE_VERSION);
    else node.answerWith(ADD, (amount) => (this.sums[id]! += amount));
  }

  /** Sets the machine versions of nodes 2 and 3. Node 4 is a witness. */
  connect(...versions: number[]): void {
    this.asker.peersMet([
      ...versions.map((machineVersion, i) => ({ id: i + 2, name: `n${i + 2}`, machineVersion })),
      { id: 4, name: 'n4', machineVersion: MACHINE_VERSION, hasData: false },
    ]);
  }

  deliver({ from, to, bytes }: Parcel): void {
    this.nodes.get(to)!.receive(from, bytes);
  }

  /** Returns the list into which the outcome is put. */
  add(amount: number, options?: AskOptions): Outcome<number>[] {
    const outcomes: Outcome<number>[] = [];
    this.asker.ask(ADD, amount, (outcome) => outcomes.push(outcome), options);
    return outcomes;
  }
}

const outcome = (answers: Record<number, number>, rest: Partial<Outcome<number>> = {}): Outcome<number>[] => [
  {
    answers: new Map(Object.entries(answers).map(([id, answer]) => [Number(id), answer])),
    silent: [],
    absent: [],
    skipped: [],
    ...rest,
  },
];

test('all members with data are asked, or the named ones', () => {
  const group = new Group();
  expect(group.add(1)).toEqual(outcome({ 2: 1, 3: 1 }));
  expect(group.add(1, { to: [1, 3, 4, 9] })).toEqual(outcome({ 3: 2 }));
  expect(group.add(1, { to: [] })).toEqual(outcome({}));
});

test('a lost question or answer is made up for, and the member acts once', () => {
  const group = new Group();
  group.holds = ({ from, to }) => to === 2 || from === 3;
  const asked = group.add(5);
  group.clock.pass(3000);
  expect(asked).toEqual([]);
  group.holds = () => false;
  group.clock.pass(1000);
  expect(asked).toEqual(outcome({ 2: 5, 3: 5 }));
  // The next question lets the members forget the first, whose copies arrive only then.
  group.add(1);
  for (const parcel of group.held) group.deliver(parcel);
  group.clock.pass(2 * ANSWER_MS_MAX);
  expect([group.sums, asked.length, group.warnings]).toEqual([{ 2: 6, 3: 6 }, 1, []]);
});

test('a question that overtakes an open one does not cancel it', () => {
  const group = new Group();
  group.holds = () => true;
  const first = group.add(1);
  group.holds = () => false;
  group.add(10);
  group.clock.pass(500);
  expect(first).toEqual(outcome({ 2: 11, 3: 11 }));
});

test('an answer that takes time is begun once', () => {
  const group = new Group();
  const responds: Array<(answer: number) => void> = [];
  group.nodes.get(2)!.answerLater(ADD, (_amount, _from, respond) => responds.push(respond));
  const asked = group.add(1, { to: [2] });
  group.clock.pass(3000);
  expect(responds).toHaveLength(1);
  responds[0]!(9);
  expect(asked).toEqual(outcome({ 2: 9 }));
});

test('a restarted asker gets no answer of its earlier process, whose questions still count once', () => {
  const group = new Group();
  group.holds = () => true;
  group.add(1, { to: [2] });
  const [old] = group.held.splice(0);
  group.deliver(old!);
  group.start(1, 8);
  const asked = group.add(10, { to: [2] });
  const [oldAnswer, question] = group.held.splice(0);
  group.holds = () => false;
  group.deliver(oldAnswer!);
  expect(asked).toEqual([]);
  for (const parcel of [question!, old!, question!]) group.deliver(parcel);
  expect([asked, group.sums[2]]).toEqual([outcome({ 2: 11 }), 11]);
});

test.each(['late answer', 'probe', 'new connection'])('a timeout makes questions fail at once, until a %s', (end) => {
  const group = new Group();
  group.holds = ({ to }) => to === 3;
  const asked = group.add(1);
  group.clock.pass(ANSWER_MS_MAX - 1);
  expect(asked).toEqual([]);
  group.clock.pass(1);
  expect(asked).toEqual(outcome({ 2: 1 }, { silent: ['n3'] }));
  const sent = group.held.length;
  group.connect(MACHINE_VERSION, MACHINE_VERSION);
  expect(group.add(1)).toEqual(outcome({ 2: 2 }, { silent: ['n3'] }));
  expect([group.held.length, group.warnings]).toEqual([sent, [{ member: 'n3', topic: 'add' }]]);
  group.holds = () => false;
  if (end === 'late answer') group.deliver(group.held[0]!);
  else if (end === 'probe') group.clock.pass(1000);
  else for (const version of [0, MACHINE_VERSION]) group.connect(MACHINE_VERSION, version);
  expect(group.add(0)[0]).toMatchObject({ silent: [], answers: { size: 2 } });
});

test('a short wait that runs out fails no later question', () => {
  const group = new Group();
  group.holds = ({ to }) => to === 3;
  const asked = group.add(1, { waitMs: 700 });
  group.clock.pass(700);
  expect(asked).toEqual(outcome({ 2: 1 }, { silent: ['n3'] }));
  expect(group.add(1)).toEqual([]);
});

test('a member that is not connected counts as empty, and is logged once for each absence', () => {
  const group = new Group();
  group.holds = ({ to }) => to === 3;
  const asked = group.add(1);
  group.connect(MACHINE_VERSION, 0);
  expect(asked).toEqual(outcome({ 2: 1 }, { absent: ['n3'] }));
  expect(group.add(1)).toEqual(outcome({ 2: 2 }, { absent: ['n3'] }));
  expect(group.warnings).toEqual([{ member: 'n3', topic: 'add' }]);
  for (const version of [MACHINE_VERSION, 0]) group.connect(MACHINE_VERSION, version);
  group.add(1);
  expect(group.warnings).toHaveLength(2);
});

test('a member is skipped if it does not know the topic, or if the question or its answer is invalid', () => {
  const group = new Group();
  const skipped: unknown[] = [];
  for (const name of ['later', 'add'])
    group.asker.ask({ name, question: TEXT, answer: TEXT }, 'x', (result) => skipped.push(result.skipped));
  expect(skipped).toEqual([0, 1].map(() => ['n2', 'n3']));
  group.nodes.get(2)!.answerWith({ ...ADD, answer: TEXT }, () => 'many');
  expect(group.add(1)).toEqual(outcome({ 3: 1 }, { skipped: ['n2'] }));
});

test('a notice is sent once, to a silent member too', () => {
  const group = new Group();
  group.holds = ({ to }) => to === 3;
  group.add(0);
  group.clock.pass(ANSWER_MS_MAX);
  group.held.length = 0;
  const answers: unknown[] = [];
  group.asker.tell(ADD, 4, (from, answer) => answers.push([from, answer]));
  group.clock.pass(900);
  expect([answers, group.held.length]).toEqual([[[2, 4]], 1]);
  group.deliver(group.held[0]!);
  expect(answers.at(-1)).toEqual([3, 4]);
});

test('other messages are left to their owners, and nonsense does nothing', () => {
  const group = new Group();
  group.holds = () => expect.unreachable();
  expect(group.asker.receive(2, encodeCounted(5, new Map()))).toBe(false);
  for (const text of ['[', '[]', '["ask"]', '["ask",1,2]', '["ask",1,"a"]', '["answer",7,"a"]', '["later",1,"a","b"]'])
    expect(group.asker.receive(2, Buffer.from(text))).toBe(true);
});
