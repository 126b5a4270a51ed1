# The scenario for Perl's CHI. The arguments and the output are described in table.ts.

use strict;
use warnings;
use CHI;
use CHI::Driver::Redis;
use JSON::PP;

my ($port, $kind) = @ARGV;

sub list_and_clear {
    my $cache = CHI->new(driver => 'Redis', namespace => 'chi', server => "127.0.0.1:$port");
    $cache->set($_, uc, '1 hour') for qw(a b c);
    $cache->remove('b');
    my @before = (scalar $cache->get('a'), [sort $cache->get_keys]);
    $cache->clear;
    return [@before, scalar $cache->get('a'), [$cache->get_keys]];
}

my %report = (
    name => 'CHI::Driver::Redis',
    version => CHI::Driver::Redis->VERSION,
    expected => ['A', ['a', 'c'], undef, []],
);
if ($kind ne 'cluster') {
    eval { $report{actual} = list_and_clear() } or $report{error} = "$@";
}
print encode_json(\%report), "\n";
