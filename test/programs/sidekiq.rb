begin require 'sidekiq'; require 'sidekiq/api'; require 'sidekiq/launcher'; rescue LoadError => error then puts "skipped: #{error.message}"; exit end
require 'securerandom'
ID = "t#{SecureRandom.hex(5)}"; DONE = Queue.new; URL = "redis://127.0.0.1:#{ENV['PORT'] || 6379}"
Sidekiq.logger.level = Logger::FATAL; Sidekiq.redis = { url: URL, size: 10 }
class Job
  include Sidekiq::Worker
  sidekiq_options queue: ID, retry: 2
  sidekiq_retry_in { 1 }
  def perform(name) = name == 'once' && Sidekiq.redis { |r| r.incr("#{ID}:tries") } < 2 ? raise('not yet') : DONE << name
end
options = Sidekiq.options.merge(queues: [ID], concurrency: 3, timeout: 1, environment: 'test', tag: ID)
launcher = Sidekiq::Launcher.new(options); launcher.run
Job.perform_async('now'); Job.perform_in(0.5, 'later'); Job.perform_async('once'); Sidekiq::Client.push_bulk('class' => Job, 'args' => (1..20).map { |i| [i.to_s] })
# As its own poller does, which begins after 10 s.
Thread.new { loop { Sidekiq::Scheduled::Enq.new.enqueue_jobs; sleep 0.2 } }
Thread.new { sleep 120; puts "FAILED Sidekiq: #{DONE.size} of 23 jobs after 120 s"; $stdout.flush; exit!(1) }
seen = Array.new(23) { DONE.pop }
abort "FAILED Sidekiq: #{seen}" unless seen.sort == (%w[now later once] + (1..20).map(&:to_s)).sort && Sidekiq::Queue.new(ID).size.zero?
puts 'ok Sidekiq (jobs now and later, in bulk, a retry)'; $stdout.flush; exit!(0)
