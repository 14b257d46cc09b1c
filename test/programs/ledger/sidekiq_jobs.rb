# Sidekiq's producers for the ledger, and the job that the program `sidekiq` loads. test/ledger/crew.ts describes how
# they are run.
require 'json'
require 'sidekiq'

URLS = ENV.fetch('PORTS', '0').split(',').map { |port| "redis://127.0.0.1:#{port}" }
# Sidekiq's priorities are queues, which a worker asks in this order.
QUEUES = %w[high default low].freeze
DAY_SECONDS = 86_400
RETRY_SECONDS = 1

def note(event, job = '-', detail = '')
  line = "#{(Time.now.to_f * 1000).to_i} #{ENV['WHO']} #{event} #{job} #{detail.split.join(' ')}\n"
  File.write(ENV['LEDGER'], line, mode: 'a')
end

# Returns the time until a second after the current period, so that its delayed jobs fall due together.
def delay_seconds
  period = Integer(ENV['PERIOD'])
  1 + period - Time.now.to_f % period
end

class LedgerJob
  include Sidekiq::Worker
  attr_accessor :is_first_try

  def perform(name, fails_once)
    note('begun', name)
    raise 'the first try fails' if fails_once && is_first_try

    note('done', name)
  end
end

class TellFirstTry
  def call(worker, job, _queue)
    worker.is_first_try = !job.key?('retry_count')
    yield
  end
end

def note_receipt(text, detail) = note('received', JSON.parse(text)['args'][0], detail)

module ObserveFetch
  def retrieve_work = super.tap { |work| note_receipt(work.job, 'by BRPOP') if work }
end

module ObservePoll
  def zpopbyscore(*, **) = super.tap { |text| note_receipt(text, 'by the script of the poller') if text }
end

# Notes whether the poller could push a job to its queue, which it has popped from `schedule` or `retry`.
module ObservePush
  def push(job)
    super.tap { note('stored', job['args'][0], 'in its queue') }
  rescue Redis::BaseError => e
    note('dropped', job['args'][0], e.inspect)
    raise
  end
end

# Notes whether a failed job could be written to `retry`.
module ObserveRetry
  def attempt_retry(_worker, job, *)
    super.tap { note('stored', job['args'][0], 'in retry') }
  rescue Redis::BaseError => e
    note('dropped', job['args'][0], e.inspect)
    raise
  end
end

Sidekiq.configure_server do |config|
  require 'sidekiq/fetch'
  require 'sidekiq/job_retry'
  require 'sidekiq/scheduled'
  config.redis = { url: URLS[0] }
  config.server_middleware { |chain| chain.add(TellFirstTry) }
  config.on(:startup) { note('ready') }
  Sidekiq::BasicFetch.prepend(ObserveFetch)
  Sidekiq::Scheduled::Enq.prepend(ObservePoll)
  Sidekiq::Client.prepend(ObservePush)
  Sidekiq::JobRetry.prepend(ObserveRetry)
end

def connect(url) = Sidekiq::Client.new(Sidekiq::RedisConnection.create(url: url, size: 1))

def offer(client, job)
  note('offered', job['name'])
  item = { 'class' => LedgerJob, 'queue' => QUEUES[job['priority'] - 1], 'args' => job.values_at('name', 'failsOnce') }
  item['at'] = Time.now.to_f + delay_seconds if job['isDelayed']
  client.push(item)
  note('acknowledged', job['name'])
rescue Redis::BaseError => e
  note('refused', job['name'], e.inspect)
  sleep RETRY_SECONDS
  retry
end

def produce
  Thread.abort_on_exception = true
  jobs = Queue.new
  threads = URLS.map do |url|
    client = connect(url)
    Thread.new { while (job = jobs.pop) do offer(client, job) end }
  end
  $stdin.each_line { |line| jobs << JSON.parse(line) }
  jobs.close
  threads.each(&:join)
end

def seed(name)
  at = Time.now.to_f + DAY_SECONDS
  connect(URLS[0]).push('class' => LedgerJob, 'jid' => name, 'args' => [name, false], 'at' => at)
end

unless Sidekiq.server?
  case ARGV[0]
  when 'version' then puts "#{Sidekiq::VERSION} with redis-rb #{Redis::VERSION}"
  when 'seed' then seed(ENV['SEED'])
  else produce
  end
end
