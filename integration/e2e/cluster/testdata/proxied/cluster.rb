# Counts with default options and no error handling, and prints the number of each increment.
# usage: cluster.rb CLIENT ADDRESS PASSWORD
require 'redis'

name, addr, password = ARGV
cluster = Redis.new(cluster: ["redis://#{addr}"], password: password)
$stdout.sync = true
0.step do |n|
  count = cluster.incr("#{name}:#{n % 16}")
  puts count == n / 16 + 1 ? n + 1 : "increment #{n} returned #{count}"
  sleep 0.01
end
