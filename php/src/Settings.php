<?php

declare(strict_types=1);

namespace Ticketing;

use SensitiveParameter;
use SensitiveParameterValue;

/**
 * How to reach one cluster: the arguments of a call, completed from the environment.
 *
 * @internal
 */
final class Settings
{
    private const DEFAULT_URL = 'http://127.0.0.1:5290';
    private const TLS_OFF = ['', 'off', 'false', 'no', '0'];
    private const SYSTEM_ROOTS = ['system-roots', 'system_roots', 'on', 'true', 'yes', '1'];

    /** @var non-empty-list<string> each with its scheme, and without a final slash */
    public readonly array $addresses;
    /** Null stands for the system's roots. */
    public readonly ?string $caFile;
    /** Whether the environment alone does not lead to these settings. */
    public readonly bool $hasArguments;

    // These wrappers keep the secrets out of dumps and stack traces.
    private readonly SensitiveParameterValue $token;
    private readonly SensitiveParameterValue $proxy;

    public function __construct(
        ?string $url = null,
        #[SensitiveParameter] ?string $token = null,
        ?string $tls = null,
        #[SensitiveParameter] ?string $proxy = null,
        private readonly ?float $timeoutSeconds = null,
    ) {
        $this->timeLimit();
        $this->hasArguments = ($url ?? $token ?? $tls ?? $proxy) !== null;
        $this->proxy = new SensitiveParameterValue($proxy);

        $tokenName = $token === null ? 'TICKETING_CLIENT_TOKEN' : 'token';
        $token = trim($token ?? self::variable('TICKETING_CLIENT_TOKEN'));
        if (strpbrk($token, "\r\n\0") !== false) {
            throw new TicketingError('invalid', "$tokenName must be one line");
        }
        $this->token = new SensitiveParameterValue($token);

        $tls = trim($tls ?? self::variable('TICKETING_TLS'));
        if (strtolower(strtr($tls, '_', '-')) === 'insecure-skip-verify') {
            $cure = 'set tls or TICKETING_TLS to the file of their CA';
            throw new TicketingError('invalid', "this package always verifies certificates; $cure");
        }
        $wantsTls = !in_array(strtolower($tls), self::TLS_OFF, true);
        $url ??= self::variable('TICKETING_URL') ?: self::DEFAULT_URL;
        $this->addresses = self::parseAddresses($url, $wantsTls);

        $namesFile = $wantsTls && !in_array(strtolower($tls), self::SYSTEM_ROOTS, true);
        $usesTls = array_filter($this->addresses, self::isEncrypted(...)) !== [];
        $this->caFile = $namesFile && $usesTls ? self::findCaFile($tls) : null;
    }

    public static function isEncrypted(string $url): bool
    {
        return strncasecmp($url, 'https:', strlen('https:')) === 0;
    }

    public function token(): string
    {
        return $this->token->getValue();
    }

    /** Returns the proxy that the caller has named, or null. */
    public function proxy(): ?string
    {
        return $this->proxy->getValue();
    }

    /** Returns the seconds that a call may take: its own limit, or else that of these settings, or null. */
    public function timeLimit(?float $own = null): ?float
    {
        $seconds = $own ?? $this->timeoutSeconds;
        if ($seconds !== null && !($seconds > 0)) {
            throw new TicketingError('invalid', 'timeoutSeconds must be more than 0');
        }
        return $seconds;
    }

    /** The .env files of some frameworks fill only $_ENV and $_SERVER. */
    public static function variable(string $name): string
    {
        return (string) (getenv($name) ?: ($_ENV[$name] ?? $_SERVER[$name] ?? ''));
    }

    /** @return non-empty-list<string> */
    private static function parseAddresses(string $list, bool $wantsTls): array
    {
        $malformed = 'url or TICKETING_URL must list HTTP addresses, such as ' . self::DEFAULT_URL;
        $addresses = [];
        foreach (preg_split('~/*(\s*,\s*|$)~D', trim($list), flags: PREG_SPLIT_NO_EMPTY) as $address) {
            if (!str_contains($address, '://')) {
                $address = ($wantsTls ? 'https://' : 'http://') . $address;
            }
            $host = parse_url($address, PHP_URL_HOST);
            if (!is_string($host) || !preg_match('~^https?://[^\x00-\x20?#\\\\]+$~iD', $address)) {
                throw new TicketingError('invalid', $malformed);
            }

            // A balancer on this host may add the TLS.
            if ($wantsTls && !self::isEncrypted($address) && !self::isLoopback($host)) {
                $cure = 'begin it with https://, or set tls or TICKETING_TLS to off';
                throw new TicketingError('invalid', "TLS is on, but the address of $host is plain HTTP; $cure");
            }
            $addresses[] = $address;
        }
        return $addresses ?: throw new TicketingError('invalid', $malformed);
    }

    private static function isLoopback(string $host): bool
    {
        return preg_match('/^(localhost|127(\.\d{1,3}){3}|\[::1\])$/iD', $host) === 1;
    }

    /** Returns an absolute path, because PHP may change its directory before a shutdown function runs. */
    private static function findCaFile(string $path): string
    {
        if (!is_file($path) || !is_readable($path)) {
            $choices = 'off, system-roots or a CA file that this process can read';
            throw new TicketingError('invalid', "tls or TICKETING_TLS must be $choices, not $path");
        }
        return str_starts_with($path, '/') ? $path : (string) realpath($path);
    }
}
