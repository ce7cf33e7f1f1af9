<?php

/** The stand-in's order. Each object is a copy in memory, which other requests can outdate. */

declare(strict_types=1);

// phpcs:disable PSR1.Classes.ClassDeclaration, PSR1.Methods.CamelCapsMethodName, Squiz.Classes.ValidClassName

final class WC_Order
{
    public string $type = 'shop_order';
    public string $createdVia = '';
    public int $parent = 0;
    public int $total = 20;
    private int $id = 0;
    private string $key = '';
    private string $cartHash = 'cart';
    private string $transaction = '';
    private ?int $paidAt = null;
    private array $meta = [];
    private string $statusNote = '';
    /** The properties as they were read or last saved. */
    private array $stored = [];

    public function __construct(public string $status)
    {
    }

    /** Writes only what has changed. An exception of the hook prevents that, but the caller never learns of it. */
    public function save(): self
    {
        try {
            Call::$current->run('woocommerce_before_order_object_save', $this);
        } catch (Halt $exit) {
            throw $exit;
        } catch (Exception) {
            return $this;
        }
        $from = $this->stored['status'] ?? $this->status;
        $this->id = $this->id ?: count(Shop::$orders) + 1;
        $this->key = $this->key ?: wc_generate_order_key();
        $row = Shop::$orders[$this->id] ??= clone $this;
        foreach ($this->properties() as $name => $value) {
            if ($value !== ($this->stored[$name] ?? null)) {
                $row->$name = $value;
            }
        }
        $row->stored = $row->properties();
        $this->stored = $this->properties();
        $this->announceStatus($from);
        return $this;
    }

    private function properties(): array
    {
        return array_diff_key(get_object_vars($this), ['stored' => true, 'statusNote' => true]);
    }

    private function announceStatus(string $from): void
    {
        if ($this->statusNote !== '') {
            $this->add_order_note($this->statusNote);
            $this->statusNote = '';
        }
        if ($this->has_status(['processing', 'completed'])) {
            Shop::$delivered[$this->id] = true;
        }
        if ($from !== $this->status) {
            Call::$current->run("woocommerce_order_status_$this->status", $this->id, $this);
            Call::$current->run('woocommerce_order_status_changed', $this->id, $from, $this->status, $this);
        }
    }

    public function payment_complete(string $transaction): void
    {
        Call::$current->run('woocommerce_pre_payment_complete', $this->id, $transaction);
        $statuses = ['on-hold', 'pending', 'failed', 'cancelled', 'checkout-draft'];
        $statuses = Call::$current->run('woocommerce_valid_order_statuses_for_payment_complete', $statuses, $this);
        if (!$this->has_status($statuses)) {
            Call::$current->run("woocommerce_payment_complete_order_status_$this->status", $this->id, $transaction);
            return;
        }
        $this->transaction = $transaction;
        $this->update_status('processing');
        Shop::$delivered[$this->id] = true; // woocommerce_payment_complete runs whatever the status has become
    }

    public function set_status(string $status, string $note = ''): void
    {
        $this->status = $status;
        $this->statusNote = $note;
        if ($this->has_status(['processing', 'completed'])) {
            $this->paidAt ??= Shop::$now;
        }
    }

    public function update_status(string $status, string $note = ''): bool
    {
        $this->set_status($status, $note);
        $this->save();
        return true;
    }

    public function has_status(string|array $statuses): bool
    {
        return in_array($this->status, (array) $statuses, true);
    }

    /** Reports whether a checkout of the same cart takes this order instead of a new one. */
    public function isResumable(): bool
    {
        return $this->needs_payment() && $this->cartHash === 'cart';
    }

    public function get_meta(string $key): string
    {
        return $this->meta[$key] ?? '';
    }

    public function update_meta_data(string $key, string $value): void
    {
        $this->meta[$key] = $value;
    }

    public function delete_meta_data(string $key): void
    {
        unset($this->meta[$key]);
    }

    public function add_order_note(string $note): void
    {
        Shop::$notes[$this->id][] = $note;
    }

    public function needs_payment(): bool
    {
        return $this->has_status(['pending', 'failed', 'checkout-draft']) && $this->total > 0;
    }

    public function get_base_data(): array
    {
        if ($this->get_id() === 0) {
            throw new Error("a filter of the order's number has read the date of a new order");
        }
        return ['status' => $this->stored['status'] ?? ''];
    }

    public function get_id(): int
    {
        return $this->id;
    }

    public function get_status(): string
    {
        return $this->status;
    }

    public function get_type(): string
    {
        return $this->type;
    }

    public function get_parent_id(): int
    {
        return $this->parent;
    }

    public function get_created_via(): string
    {
        return $this->createdVia;
    }

    public function get_customer_id(): int
    {
        return 0;
    }

    public function get_order_key(): string
    {
        return $this->key;
    }

    public function get_transaction_id(): string
    {
        return $this->transaction;
    }

    public function get_date_paid(): ?int
    {
        return $this->paidAt;
    }

    public function get_checkout_payment_url(): string
    {
        return "/order-pay/$this->id";
    }

    public function get_checkout_order_received_url(): string
    {
        return "/order-received/$this->id";
    }

    public function get_cancel_order_url_raw(): string
    {
        return "/cancel/$this->id";
    }

    public function set_order_key(string $key): void
    {
        $this->key = $key;
    }

    public function set_cart_hash(string $hash): void
    {
        $this->cartHash = $hash;
    }

    public function set_transaction_id(string $transaction): void
    {
        $this->transaction = $transaction;
    }

    public function set_date_paid(int $time): void
    {
        $this->paidAt = $time;
    }
}
