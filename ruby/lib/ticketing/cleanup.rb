# frozen_string_literal: true

module Ticketing
  # Finishes the releases of one ReservationClient that their callers could not wait for.
  class Cleanup # :nodoc:
    MAX_JOBS = 10_000
    MAX_WORKERS = 8
    # How long closing the client waits for a release.
    DRAIN_SECONDS = 5
    # Bounds an attempt during the exit, so that the next address gets its turn.
    EXIT_ATTEMPT_SECONDS = 2
    NAP_SECONDS = 0.05

    # The +step+ makes one attempt, by the deadline that it is given. It returns the pause before the next, or nil when the job is done.
    Job = Struct.new(:path, :step, :due, :awaited_until)

    def initialize(logger)
      @logger = logger
      @lock = Mutex.new
      reset
    end

    # Calls the block after +pause+ seconds, and again for as long as it returns another pause. #drain and the exit wait for it
    # if it is +awaited+.
    def submit(path, pause: 0, awaited: true, &step)
      job = Job.new(path, step, Clock.now + pause, awaited ? Float::INFINITY : 0)
      exclusively do
        return warn("#{path} is left to expire: #{MAX_JOBS} releases are already pending") if @jobs.size >= MAX_JOBS

        schedule(job)
        start_worker if @workers < MAX_WORKERS && Thread.main.alive? # Ruby starts no thread after the exit handlers
        @jobs[job] = true # last, or an interrupt could leave #finish waiting for a job that nobody runs
      end
      work_at_exit if awaited
    end

    # Waits for the releases of one ID. Otherwise a creation could return a reservation that one of them is about to end.
    def finish(path, deadline)
      jobs = exclusively { @jobs.keys.select { |job| job.path == path } }
      while jobs.any? { |job| @jobs.key?(job) }
        raise Indeterminate, "an earlier release of #{path} is still not confirmed; retry with the same ID" if Clock.now >= deadline

        sleep NAP_SECONDS
      end
    end

    # Waits for the releases. Those that outlast the deadline go on in the background.
    def drain
      deadline = Clock.now + DRAIN_SECONDS
      jobs = exclusively { @jobs.keys }
      jobs.each { |job| job.awaited_until = [job.awaited_until, deadline].min }
      sleep NAP_SECONDS while jobs.any? { |job| @jobs.key?(job) && Clock.now < job.awaited_until }
    end

    def warn(message)
      @logger.warn("ticketing: #{message}")
    end

    private

    def reset
      @pid = Process.pid
      @jobs = {}.compare_by_identity
      @schedule = [] # the jobs that no worker is running, earliest first
      @workers = 0
    end

    def exclusively
      @lock.synchronize do
        reset unless @pid == Process.pid # a forked child leaves its parent's jobs alone
        yield
      end
    end

    def schedule(job)
      index = @schedule.bsearch_index { |other| other.due > job.due }
      @schedule.insert(index || @schedule.size, job)
    end

    def start_worker
      Shutdown.thread_with_ensure("cleanup", -> { work_at_exit }) { work(Float::INFINITY, Float::INFINITY) } # ends with the jobs
      @workers += 1
    end

    # Ruby kills the threads after the last exit handler, and waits for them. Each that has left a job goes on as a worker.
    def work_at_exit
      Shutdown.wait(0..) { |seconds| work(Clock.now + seconds, EXIT_ATTEMPT_SECONDS) } unless Thread.main.alive?
    end

    def work(deadline, attempt_seconds)
      while Clock.now < deadline
        job = exclusively { next_job }
        case job
        when :none then break
        when :later then sleep NAP_SECONDS
        else advance(job, [deadline, Clock.now + attempt_seconds].min)
        end
      end
    end

    def next_job
      @schedule = @schedule.drop_while { |job| job.awaited_until <= Clock.now } unless Thread.main.alive?
      if @schedule.empty?
        @workers -= 1
        return :none
      end
      @schedule.first.due <= Clock.now ? @schedule.shift : :later
    end

    def advance(job, deadline)
      pause = 0 # an attempt that the exit cuts off is repeated
      pause = job.step.call(deadline)
    rescue StandardError => error
      pause = nil
      warn("#{job.path} is left to expire: #{error.message}")
    ensure
      exclusively do
        if pause
          job.due = Clock.now + pause
          schedule(job)
        else
          @jobs.delete(job)
        end
      end
    end
  end
end
